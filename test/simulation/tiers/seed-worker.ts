import { parentPort } from 'node:worker_threads';
import { tiersSuite } from './tiers-suite.ts';

// A seed makes thousands of errors. One that is run alone has their stacks.
Error.stackTraceLimit = 0;

/** Runs each seed that it is sent, and sends the result. */
const port = parentPort!;
port.on('message', (seed: number) => {
  void tiersSuite.runPlan(tiersSuite.drawPlan(seed)).then((result) => port.postMessage(result));
});

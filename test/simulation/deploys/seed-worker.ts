import { parentPort } from 'node:worker_threads';
import { deploySuite } from './deploy-suite.ts';

// A seed makes thousands of errors. One that is run alone has their stacks.
Error.stackTraceLimit = 0;

/** Runs each seed that it is sent, and sends the result. */
const port = parentPort!;
port.on('message', (seed: number) => {
  void deploySuite.runPlan(deploySuite.drawPlan(seed)).then((result) => port.postMessage(result));
});

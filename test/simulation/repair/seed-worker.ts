import { parentPort } from 'node:worker_threads';
import { repairSuite } from './repair-suite.ts';

// A seed makes thousands of errors. One that is run alone has their stacks.
Error.stackTraceLimit = 0;

/** Runs each seed that it is sent, and sends the result. */
const port = parentPort!;
port.on('message', (seed: number) => {
  void repairSuite.runPlan(repairSuite.drawPlan(seed)).then((result) => port.postMessage(result));
});

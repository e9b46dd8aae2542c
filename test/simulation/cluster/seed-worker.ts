import { parentPort } from 'node:worker_threads';
import { clusterSuite } from './cluster-suite.ts';
import { runPlan } from './run-cluster-seed.ts';

// A seed makes thousands of errors. One that is run alone has their stacks.
Error.stackTraceLimit = 0;

/** Runs the seed it is sent and sends what became of it, one after another. */
const port = parentPort!;
port.on('message', (seed: number) => {
  void runPlan(clusterSuite.drawPlan(seed)).then((result) => port.postMessage(result));
});

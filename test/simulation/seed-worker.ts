import { parentPort, workerData } from 'node:worker_threads';
import { suiteNamed } from './suites.ts';

const suite = suiteNamed(workerData.name);
Error.stackTraceLimit = workerData.stackTraceLimit;

/** Runs each seed that it is sent, and sends the result. */
const port = parentPort!;
port.on('message', (seed: number) => {
  void suite.runPlan(suite.drawPlan(seed)).then((result) => port.postMessage(result));
});

// Runs one suite for `main.ts`, in a process of its own: some suites block their event loop.
import { SUITES } from './suites.ts';

const [id, folder] = process.argv.slice(2) as [string, string];
const run = SUITES.find((list) => id in list)![id]!;
process.send!(await run(folder), () => process.disconnect!());

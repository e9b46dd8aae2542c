import { nodeEnv } from '../../src/base/env/node-env.ts';
import { connect } from '../../src/client/main.ts';
import { varve } from '../unit/cli/run-varve.ts';
import { isFull } from './effort.ts';
import { type Finished, run } from './processes.ts';

/**
 * Runs a `varve …` command that talks to real brokers, for tests that are about those brokers. `npm
 * test` runs it in the test's process, as the start of a process takes much longer than the
 * command. A full run, conformance and the bench start one.
 */
export const command = (args: readonly string[], input: string = ''): Promise<Finished> =>
  isFull || process.env['VITEST'] === undefined
    ? run(args, input)
    : varve(args, { input, env: nodeEnv(), connect });

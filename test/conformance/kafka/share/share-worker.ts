import { delimiter, join } from 'node:path';
import { installOnce, textOf } from '../../cache.ts';
import { execute } from '../../command.ts';
import { pythonEnvironment } from '../../python-environment.ts';
import { RunningProgram } from '../../running-program.ts';
import { JVM_FLAGS, javaClassPath } from '../disk/java-programs.ts';

const here = import.meta.dirname;

export const classPath = (): readonly string[] => javaClassPath(join(here, 'java'));

/** The command of each client's worker. */
export const COMMANDS = {
  Java: async () => ['java', ...JVM_FLAGS, '-cp', classPath().join(delimiter), 'ShareWorker'],
  async 'franz-go'() {
    const cwd = join(here, 'franz-go');
    const built = await installOnce(
      'franz-go',
      textOf(cwd, '.go') + textOf(cwd, '.mod'),
      async (to) => {
        await execute('go', ['build', '-buildvcs=false', '-o', join(to, 'worker'), '.'], { cwd });
      },
    );
    return [join(built, 'worker')];
  },
  async 'confluent-kafka'() {
    const requirements = join(here, '../confluent-kafka/requirements.txt');
    return [await pythonEnvironment('confluent-kafka', requirements), join(here, 'worker.py')];
  },
};

export type ShareClient = keyof typeof COMMANDS;

/**
 * A share consumer in a process of its own. It prints `got VALUE COUNT` for each delivery, and
 * `confirmed VALUE` or `unconfirmed VALUE` for each that it has accepted. It accepts all values but
 * these:
 *
 * - `reject` it rejects, `poison` it releases, and `release` it releases once.
 * - `renew` takes 4 s, in which it renews the lock.
 * - The first delivery of `stall` takes 4 s without that, and the first of `hang` never ends.
 */
export class ShareWorker extends RunningProgram {}

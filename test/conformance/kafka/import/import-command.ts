import { strictEqual } from 'node:assert/strict';
import { until } from '../../../support/cluster-processes.ts';
import { entryOf, finished, varveWith } from '../../../support/processes.ts';

/** Much more than any step takes. */
export const MAX_WAIT_MS = 240_000;

/** `varve kafka import …` as a process, which is killed when it is disposed. */
export function startImport(
  args: readonly string[],
  { program = entryOf('cli'), maxWaitMs = MAX_WAIT_MS } = {},
) {
  const child = varveWith({}, ['kafka', 'import', ...args], program);
  const ended = finished(child);
  const hasEnded = () => child.exitCode !== null || child.signalCode !== null;
  let said = '';
  child.stderr!.on('data', (chunk) => (said += chunk));
  child.stdin!.on('error', () => {});
  const waitFor = (what: string, check: () => boolean) =>
    until(what, check, maxWaitMs).catch((error) => {
      throw new Error(`${error.message}; the import said:\n${said.slice(-3_000)}`);
    });
  const end = async () => {
    await waitFor('the import ends', hasEnded);
    return await ended;
  };
  return {
    child,
    end,
    async says(text: string) {
      await waitFor(text, () => said.includes(text) || hasEnded());
      if (!said.includes(text)) throw new Error(`the import has ended: ${(await ended).stderr}`);
    },
    async succeeds() {
      const result = await end();
      strictEqual(result.code, 0, result.stderr);
      return result;
    },
    [Symbol.dispose]: () => void child.kill('SIGKILL'),
  };
}

export async function runImport(args: readonly string[]) {
  using command = startImport(args);
  return await command.succeeds();
}

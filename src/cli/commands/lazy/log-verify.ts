import { EVICTED_FILE } from '../../../core/log/format/evicted-part.ts';
import { verifyFolder } from '../../../core/log/recovery/inspect.ts';
import type { CommandContext } from '../../command-context.ts';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { countReads } from '../../input/counted-files.ts';
import { findJournal, findPartitionFolders } from '../../input/partition-folders.ts';
import { formatBar, formatBytes, formatCount, Progress } from '../../output/progress.ts';

export interface LogVerifyOptions {
  readonly json?: boolean;
}

/**
 * `varve log verify`: checks every batch, every index entry, every snapshot and the journal,
 * offline. What is wrong goes to the output, a line each; anything wrong is a failure.
 */
export async function verifyLog(
  path: string,
  options: LogVerifyOptions,
  context: CommandContext,
): Promise<void> {
  const { env, output, errors, signal } = context;
  const folders = await findPartitionFolders(env.files, path);
  const journal = await findJournal(env.files, folders[0]!);
  const totalBytes = folders.reduce((sum, { bytes }) => sum + bytes, 0);
  let readBytes = 0;
  const files = countReads(env.files, (bytes) => {
    readBytes += bytes;
    // Checked at every read, since a folder without findings yields nothing until its end.
    signal.throwIfAborted();
  });
  const progress = new Progress(
    env,
    errors,
    () => `${formatBar(readBytes, totalBytes)}  ${formatBytes(Math.min(readBytes, totalBytes))}`,
  );
  let findings = 0;
  let hasEvicted = false;
  const report = async (file: string, position: number, problem: string): Promise<void> => {
    findings++;
    const where = { file, position: position < 0 ? null : position };
    if (options.json) await output.writeJson({ ...where, problem });
    else await output.write(`${describePlace(where)}: ${problem}\n`);
  };
  try {
    if (journal.problem !== undefined) await report(journal.directory, -1, journal.problem);
    for (const folder of folders) {
      hasEvicted ||= (await files.stat(`${folder.path}/${EVICTED_FILE}`)) !== undefined;
      const found = verifyFolder(files, folder.path, await journal.writesOf(folder));
      for await (const { file, position, problem } of found) {
        await report(`${folder.path}/${file}`, position, problem);
      }
    }
  } finally {
    progress.stop();
  }
  if (hasEvicted)
    errors.tell('note: older records are in the bucket; "varve tier verify" checks those\n');
  const checked = `${formatCount(folders.length)} partition${folders.length === 1 ? '' : 's'}, ${formatBytes(totalBytes)}`;
  if (findings > 0) {
    const problems = findings === 1 ? 'one problem' : `${formatCount(findings)} problems`;
    throw new CommandError(ExitCode.failure, `${path}: ${problems} in ${checked}`);
  }
  if (options.json) return;
  await output.write(`${path}: nothing wrong in ${checked}\n`);
}

const describePlace = (place: { readonly file: string; readonly position: number | null }) =>
  place.position === null ? place.file : `${place.file}:${place.position}`;

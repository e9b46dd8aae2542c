import { CorruptError } from '../../../base/codec/reader.ts';
import type { FileSystem } from '../../../base/env/ports.ts';
import { replaceFile } from '../../../base/env/replace-file.ts';
import { type Arrivals, NO_ARRIVALS } from '../arrivals.ts';
import { ARRIVALS_FILE, decodeArrivalTimes, encodeArrivalTimes } from '../format/arrival-times.ts';
import type { LogCheckpoint } from '../format/checkpoints.ts';
import { idOf } from '../log-identity.ts';
import type { LogShared } from '../log-shared.ts';
import { readIfThere } from '../segment/index-files.ts';

/**
 * Keeps `arrival-times` up to date. It is saved before the checkpoints, so it covers all records
 * below them. Recovery counts the others as arriving at the start.
 */
export class ArrivalsFile {
  readonly #files: FileSystem;
  readonly #directory: string;
  #saved = new Map<string, Arrivals>();

  constructor(files: FileSystem, directory: string) {
    this.#files = files;
    this.#directory = directory;
  }

  async save(checkpoints: readonly LogCheckpoint[]): Promise<void> {
    const logs = new Map<string, Arrivals>();
    for (const log of checkpoints) if (log.arrivals?.length) logs.set(idOf(log), log.arrivals);
    const saved = this.#saved;
    if (saved.size === logs.size && [...logs].every(([id, each]) => saved.get(id) === each)) return;
    await replaceFile(this.#files, this.#directory, ARRIVALS_FILE, encodeArrivalTimes(logs));
    this.#saved = logs;
  }
}

/** Gives the arrivals of a log by its `idOf`. If the file is damaged, all records arrive now. */
export async function readArrivals(
  { files, clock, reporter }: LogShared,
  directory: string,
): Promise<(id: string) => Arrivals> {
  const path = `${directory}/${ARRIVALS_FILE}`;
  try {
    const bytes = await readIfThere(files, path);
    const logs = bytes && decodeArrivalTimes(bytes);
    return (id) => logs?.get(id) ?? NO_ARRIVALS;
  } catch (err) {
    if (!(err instanceof CorruptError)) throw err;
    reporter.warn({ path, err }, 'the arrival times are damaged, so retention counts from now');
    const now = [{ fromOffset: 0, timeMs: clock.wallMs() }];
    return () => now;
  }
}

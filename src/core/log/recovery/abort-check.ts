import { CorruptError } from '../../../base/codec/reader.ts';
import type { FileSystem } from '../../../base/env/ports.ts';
import type { BatchView } from '../../records/batch-view.ts';
import { decodeOwnProducers } from '../derived/producers/producer-snapshot.ts';
import { TransactionIndex } from '../derived/producers/transaction-index.ts';
import { offsetFile, offsetsOf } from '../format/file-names.ts';

/** Compares the aborted transactions in the snapshots of a folder with its batches. For tools. */
export class AbortCheck {
  readonly #index = new TransactionIndex();

  /** Returns what is wrong with a marker. */
  take(batch: BatchView): string | undefined {
    if (!batch.isTransactional) return undefined;
    try {
      this.#index.apply(batch, 0);
      this.#index.passed(batch.nextOffset);
      return undefined;
    } catch (error) {
      if (!(error instanceof CorruptError)) throw error;
      return error.message;
    }
  }

  /**
   * The snapshots that lack an abort. They may have more, whose batches compaction or retention has
   * removed.
   */
  async *finish(
    files: FileSystem,
    folder: string,
    names: readonly string[],
  ): AsyncGenerator<{ file: string; problem: string }> {
    if (this.#index.aborts.size === 0) return;
    for (const at of offsetsOf(names, '.producers')) {
      const file = offsetFile(at, '.producers');
      const saved = await files
        .readFile(`${folder}/${file}`)
        .then(decodeOwnProducers)
        .catch(unlessDamaged);
      if (saved === undefined) continue;
      const listed = new Set(saved.aborts.map(({ markerOffset }) => markerOffset));
      for (const { markerOffset } of this.#index.aborts.between(saved.earlierAt, at)) {
        if (listed.has(markerOffset)) continue;
        yield {
          file,
          problem: `lacks the abort at offset ${markerOffset}; remove the file, and the node rebuilds it`,
        };
        break;
      }
    }
  }
}

/** The check of the checksums reports a damaged file. */
function unlessDamaged(error: unknown): undefined {
  if (!(error instanceof CorruptError)) throw error;
}

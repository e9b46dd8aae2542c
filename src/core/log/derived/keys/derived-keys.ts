import { FileError } from '../../../../base/env/ports.ts';
import type { BatchView } from '../../../records/batch-view.ts';
import type {
  DerivedContext,
  DerivedState,
  LiveLog,
  Loaded,
  SnapshotRange,
} from '../derived-state.ts';
import type { Snapshot } from '../snapshot-files.ts';
import { removeKeyFiles } from './key-file-chain.ts';
import { isKeyFileName } from './key-file-format.ts';
import { KeyIndex } from './key-index.ts';

/**
 * Gives a key index to the logs of topics with `key.index`. The index is too large for snapshots.
 * So it keeps files of its own, and catches up after the log has opened.
 */
export class DerivedKeys implements DerivedState {
  static readonly decoders: Record<never, never> = {};

  index: KeyIndex | undefined;
  readonly #context: DerivedContext;
  /** Resolves when an index that was switched off has left no file. */
  #removed: Promise<void> | undefined;
  #isStopped = false;

  constructor(context: DerivedContext) {
    this.#context = context;
  }

  /** The index may have been switched off while the node was down. */
  isLeftOver(name: string): boolean {
    return (this.#context.topicConfig.keyIndex ?? 'none') === 'none' && isKeyFileName(name);
  }

  start(log: LiveLog): void {
    if (this.#isStopped) return;
    if ((log.config.keyIndex ?? 'none') !== 'none') {
      this.index ??= new KeyIndex(this.#context, log, this.#removed);
    } else if (this.index !== undefined) {
      this.#removed = this.#remove(this.index);
      this.index = undefined;
    }
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await (this.index?.stop() ?? this.#removed);
  }

  apply(batch: BatchView): void {
    this.index?.apply(batch);
  }

  /**
   * The files then cover each closed segment, long before compaction can drop one of its
   * tombstones.
   */
  snapshot(): Snapshot {
    this.index?.seal();
    return [];
  }

  async load({ to }: SnapshotRange): Promise<Loaded> {
    return { from: to, isWhole: true };
  }

  async truncate(): Promise<void> {
    this.index?.reload();
  }

  expire(): void {
    this.index?.wake();
  }

  async #remove(index: KeyIndex): Promise<void> {
    await index.stop();
    try {
      await removeKeyFiles(this.#context);
    } catch (err) {
      if (!(err instanceof FileError)) throw err;
      this.#context.reporter.warn({ err }, 'cannot remove the files of a key index');
    }
  }
}

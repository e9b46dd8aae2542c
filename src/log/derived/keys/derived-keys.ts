import type { BatchView } from '../../../records/batch-view.ts';
import { hasKeyIndex } from '../../topic-config.ts';
import type {
  DerivedContext,
  DerivedState,
  LiveLog,
  Loaded,
  SnapshotRange,
} from '../derived-state.ts';
import type { Snapshot } from '../snapshot-files.ts';
import { KeyIndex } from './key-index.ts';

/**
 * Gives a key index to the logs of topics with `key.index`. The index is too large for snapshots. So it
 * keeps files of its own, and catches up after the log has opened.
 */
export class DerivedKeys implements DerivedState {
  static readonly decoders: Record<never, never> = {};

  index: KeyIndex | undefined;
  readonly #context: DerivedContext;

  constructor(context: DerivedContext) {
    this.#context = context;
  }

  start(log: LiveLog): void {
    if (hasKeyIndex(this.#context.topicConfig)) this.index = new KeyIndex(this.#context, log);
  }

  async stop(): Promise<void> {
    await this.index?.stop();
  }

  apply(batch: BatchView): void {
    this.index?.apply(batch);
  }

  /** The files then cover each closed segment, long before compaction can drop one of its tombstones. */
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
}

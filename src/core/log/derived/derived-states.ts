import type { Offset } from '../../../base/model/ids.ts';
import type { BatchView } from '../../records/batch-view.ts';
import { type OffsetFileSuffix, offsetsOf } from '../format/file-names.ts';
import type {
  DerivedContext,
  DerivedKind,
  DerivedState,
  LiveLog,
  Loaded,
  PinnedBatches,
  RemainingLog,
  SnapshotRange,
} from './derived-state.ts';
import { DerivedKeys } from './keys/derived-keys.ts';
import { DerivedProducers } from './producers/derived-producers.ts';
import type { Snapshot } from './snapshot-files.ts';

/** Every log has one state of each kind. To add an index to the log, add its class here. */
const KINDS: readonly DerivedKind[] = [DerivedProducers, DerivedKeys];

const suffixesOf = ({ decoders }: DerivedKind): OffsetFileSuffix[] =>
  Object.keys(decoders) as OffsetFileSuffix[];

/** The suffixes of all snapshot files, in the order of their removal: a main file goes last. */
export const SNAPSHOT_SUFFIXES: readonly OffsetFileSuffix[] = KINDS.flatMap(suffixesOf).reverse();

/** Throws `CorruptError` if a snapshot file is damaged. */
export function verifySnapshot(suffix: OffsetFileSuffix, bytes: Uint8Array): void {
  for (const { decoders } of KINDS) decoders[suffix]?.(bytes);
}

/** The offset of each kind's newest snapshot up to `endOffset`, among the names in a folder. */
export const newestSnapshots = (names: readonly string[], endOffset: Offset): Offset[] =>
  KINDS.flatMap((kind) => suffixesOf(kind).slice(0, 1)).flatMap(
    (suffix) => offsetsOf(names, suffix).findLast((at) => at <= endOffset) ?? [],
  );

/** Brings loaded states up to the end of the log. Their snapshots may be of different offsets. */
export interface Replay extends Loaded {
  /** Applies a batch to the states that lack it. */
  apply(batch: BatchView, nowMs: number): void;
  /** A snapshot of the states that are not ahead of `at`, where the last batch ended. */
  snapshot(at: Offset): Snapshot;
}

/** All derived states of one log. The log reaches them only through this class. */
export class DerivedStates {
  readonly #context: DerivedContext;
  readonly #kinds: readonly DerivedKind[];
  readonly #states: readonly DerivedState[];

  constructor(context: DerivedContext, kinds: readonly DerivedKind[] = KINDS) {
    this.#context = context;
    this.#kinds = kinds;
    this.#states = kinds.map((Kind) => new Kind(context));
  }

  get<State extends DerivedState>(kind: DerivedKind<State>): State {
    return this.#states[this.#kinds.indexOf(kind)] as State;
  }

  /** New states for the same log, as they are before its first batch. */
  empty(): DerivedStates {
    return new DerivedStates(this.#context, this.#kinds);
  }

  // Hot path: called for each batch.
  apply(batch: BatchView, nowMs: number): void {
    for (const state of this.#states) state.apply(batch, nowMs);
  }

  snapshot(): Snapshot {
    return this.#states.flatMap((state) => state.snapshot());
  }

  get wantsSnapshot(): boolean {
    return this.#states.some((state) => state.wantsSnapshot);
  }

  rolled(): void {
    for (const state of this.#states) state.rolled?.();
  }

  async load(range: SnapshotRange): Promise<Replay> {
    const loaded: (Loaded & { readonly state: DerivedState })[] = [];
    for (const state of this.#states) loaded.push({ ...(await state.load(range)), state });
    return {
      from: Math.min(...loaded.map(({ from }) => from)) as Offset,
      isWhole: loaded.every(({ isWhole }) => isWhole),
      apply(batch, nowMs) {
        for (const { from, state } of loaded) {
          if (batch.baseOffset >= from) state.apply(batch, nowMs);
        }
      },
      snapshot: (at) => loaded.flatMap(({ from, state }) => (from <= at ? state.snapshot() : [])),
    };
  }

  async truncate(rest: RemainingLog): Promise<void> {
    for (const state of this.#states) await state.truncate(rest);
  }

  isLeftOver(name: string): boolean {
    return this.#states.some((state) => state.isLeftOver?.(name));
  }

  start(log: LiveLog): void {
    for (const state of this.#states) state.start?.(log);
  }

  async stop(): Promise<void> {
    await Promise.all(this.#states.map((state) => state.stop?.()));
  }

  expire(nowMs: number): void {
    for (const state of this.#states) state.expire?.(nowMs);
  }

  pinnedBatches(): PinnedBatches {
    const pinned = this.#states.flatMap((state) => state.pinnedBatches?.() ?? []);
    return { has: (lastOffset) => pinned.some((each) => each.has(lastOffset)) };
  }
}

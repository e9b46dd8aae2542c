import { CorruptError } from '../../../codec/reader.ts';
import { type Offset, partitionName } from '../../../model/ids.ts';
import type { BatchView } from '../../../records/batch-view.ts';
import { offsetFile, offsetsOf } from '../../format/file-names.ts';
import type {
  DerivedContext,
  DerivedState,
  Loaded,
  RemainingLog,
  SnapshotRange,
} from '../derived-state.ts';
import type { Snapshot } from '../snapshot-files.ts';
import { decodeKafkaProducers, decodeOwnProducers, encodeProducers } from './producer-snapshot.ts';
import { type ProducerState, ProducerStates } from './producer-states.ts';

type Suffix = '.producers' | '.snapshot';

/** Keeps the states of the idempotent producers in step with a log. */
export class DerivedProducers implements DerivedState {
  static readonly decoders: Record<Suffix, (bytes: Uint8Array) => ProducerState[]> = {
    '.producers': decodeOwnProducers,
    '.snapshot': decodeKafkaProducers,
  };

  states: ProducerStates;
  readonly #context: DerivedContext;

  constructor(context: DerivedContext) {
    this.#context = context;
    this.states = new ProducerStates(context.config.producerIdsMax);
  }

  apply(batch: BatchView, nowMs: number): void {
    this.states.apply(batch, nowMs);
  }

  snapshot(): Snapshot {
    const { own, kafka } = encodeProducers(this.states.all());
    return [
      { suffix: '.producers', bytes: own },
      { suffix: '.snapshot', bytes: kafka },
    ];
  }

  /**
   * Kafka's snapshots keep only one batch of each producer. They are used if there is no
   * `.producers` file and the log no longer has its first record.
   */
  async load(range: SnapshotRange): Promise<Loaded> {
    const { files, folder } = this.#context;
    const names = await files.list(folder);
    const suffixes: Suffix[] = range.from === 0 ? ['.producers'] : ['.producers', '.snapshot'];
    for (const suffix of suffixes) {
      for (const at of offsetsOf(names, suffix).toReversed()) {
        if (at < range.from || at > range.to) continue;
        const states = await this.#read(at, suffix);
        if (states === undefined) continue;
        states.sort((a, b) => a.lastAppendMs - b.lastAppendMs);
        for (const state of states) this.states.restore(state);
        return { from: at, isWhole: suffix === '.producers' };
      }
    }
    return { from: range.from, isWhole: false };
  }

  /** A batch cannot be undone, so the states are rebuilt aside and then replace the old ones. */
  async truncate(rest: RemainingLog): Promise<void> {
    const rebuilt = new DerivedProducers(this.#context);
    const { from } = await rebuilt.load(rest);
    await rest.replay(from, rebuilt);
    this.states = rebuilt.states;
  }

  /** Removes expired producers, and warns before new ones are refused. */
  expire(nowMs: number): void {
    const { states } = this;
    const { config, reporter, topicPartition } = this.#context;
    states.expire(nowMs - config.producerIdExpirationMs);
    if (!states.isCrowded(nowMs)) return;
    const partition = partitionName(topicPartition);
    const counts = { partition, producers: states.size, limit: config.producerIdsMax };
    const advice =
      'so many producers write to this partition that new ones will soon be refused; let them live longer, or raise log.producer.ids.max';
    reporter.warn(counts, advice);
  }

  /** A replica that copies this log must recognise the same duplicates. */
  *pinnedBatches(): Iterable<Offset> {
    for (const { batches } of this.states.all()) {
      for (const { lastOffset } of batches) yield lastOffset;
    }
  }

  async #read(at: Offset, suffix: Suffix): Promise<ProducerState[] | undefined> {
    const { files, folder, reporter } = this.#context;
    const path = `${folder}/${offsetFile(at, suffix)}`;
    try {
      return DerivedProducers.decoders[suffix](await files.readFile(path));
    } catch (error) {
      if (!(error instanceof CorruptError)) throw error;
      reporter.rebuilt('producers', path, error.message);
      return undefined;
    }
  }
}

import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import type { StartPosition } from '../api/consumer.ts';
import type { Checkpoint, ReplayOptions } from '../api/replay.ts';
import type { TimeRange } from '../consumer/partition-reader.ts';
import { argumentError, VarveError } from '../errors.ts';
import { checkpointsOf, isCheckpoint, offsetIn, timeOrCheckpoint } from './checkpoints.ts';

const NO_START = -1;
const NO_END = Number.POSITIVE_INFINITY;

/** Which records belong to a replay: what its options `from` and `until` mean. Pure. */
export class ReplayRange {
  readonly from: StartPosition | Checkpoint;
  readonly until: ReplayOptions['until'];
  readonly #untilMs: number;

  constructor(from: StartPosition | Checkpoint, until: ReplayOptions['until']) {
    this.from = from;
    this.until = until === undefined || until === 'end' ? until : timeOrCheckpoint('until', until);
    this.#untilMs = timeOf(this.until) ?? NO_END;
    if (this.#untilMs < (timeOf(from) ?? NO_START))
      throw argumentError('the time of `until` is before that of `from`');
    if (this.#untilMs !== NO_END && 'last' in Object(from))
      throw argumentError('`last` cannot count back from a time; give a time for `from`, too');
    const passedMs = isCheckpoint(from) ? from.untilTimestampMs : undefined;
    if (passedMs !== undefined && passedMs !== this.#untilMs)
      throw argumentError(
        `the checkpoint has passed over the records from ${new Date(passedMs).toISOString()} on, so it goes on only until that time; begin the next range at that time instead`,
      );
  }

  /** Undefined unless it ends at a checkpoint. What that lacks was added after it. */
  get endOf(): ((place: TopicPartition) => number) | undefined {
    const { until } = this;
    return isCheckpoint(until) ? (place) => offsetIn(until, place) ?? 0 : undefined;
  }

  timesOf({ topic, partition }: TopicPartition): TimeRange | undefined {
    const saved = checkpointIn(this.from, topic)?.fromTimestampsMs ?? [];
    // A new partition begins at the same time as the others.
    return this.#since(timeOf(this.from) ?? saved[partition] ?? Math.max(NO_START, ...saved));
  }

  /** A seek replaces the start of its partition. */
  get timesAfterSeek(): TimeRange | undefined {
    return this.#since(NO_START);
  }

  /** What a checkpoint needs to go on with the same range. */
  savedTimes(
    times: readonly (TimeRange | undefined)[],
  ): Pick<Checkpoint, 'fromTimestampsMs' | 'untilTimestampMs'> {
    const fromTimestampsMs = times.map((each) => each?.fromMs ?? NO_START);
    return {
      ...(fromTimestampsMs.some((ms) => ms !== NO_START) && { fromTimestampsMs }),
      ...(this.#untilMs !== NO_END && { untilTimestampMs: this.#untilMs }),
    };
  }

  checkTopics(topics: readonly string[]): void {
    const given = [this.from, this.until].filter(isCheckpoint).flatMap(checkpointsOf);
    const foreign = given.find(({ topic }) => !topics.includes(topic));
    if (foreign === undefined) return;
    throw argumentError(
      `the checkpoint belongs to topic ${foreign.topic}, not to ${topics.join(' or ')}`,
    );
  }

  /**
   * A reader would find such an offset only after the records of other partitions, or wait for it.
   *
   * @param logs the first offset and the end of each partition of a topic
   * @param maySkip whether `onOutOfRange` moves a start that is out of range
   */
  checkOffsets(
    topic: string,
    logs: readonly { readonly first: number; readonly end: number }[],
    maySkip: boolean,
  ): void {
    const refuse = (partition: number, what: string): never => {
      const { first, end } = logs[partition] ?? { first: 0, end: 0 };
      const has = `${partitionName({ topic, partition })} has offsets from ${first} to ${end}`;
      throw new VarveError('OFFSET_OUT_OF_RANGE', `${has}, so the replay cannot ${what}`);
    };
    for (const [partition, end] of checkpointIn(this.until, topic)?.offsets.entries() ?? [])
      if (end > (logs[partition]?.end ?? 0)) refuse(partition, `end at ${end}`);
    const { offset } = Object(this.from);
    if (offset === undefined || maySkip) return;
    const partition = logs.findIndex(({ first, end }) => offset < first || offset > end);
    const advice =
      logs.length > 1 ? '; each partition has its own offsets, so give a time or a checkpoint' : '';
    if (partition >= 0) refuse(partition, `begin at ${offset}${advice}`);
  }

  /** Whether `checkOffsets` has anything to check. */
  get hasOffsets(): boolean {
    return isCheckpoint(this.until) || 'offset' in Object(this.from);
  }

  #since(fromMs: number): TimeRange | undefined {
    const untilMs = this.#untilMs;
    return fromMs === NO_START && untilMs === NO_END ? undefined : { fromMs, untilMs };
  }
}

const timeOf = (place: unknown): number | undefined => Object(place).timestampMs;

/** The part for one topic, if the place is a checkpoint. */
export const checkpointIn = (place: unknown, topic: string): Checkpoint | undefined =>
  isCheckpoint(place) ? checkpointsOf(place).find((one) => one.topic === topic) : undefined;

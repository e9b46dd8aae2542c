import type { TopicPartition } from '../../model/ids.ts';
import { adminMethods } from '../../rpc/api/services.ts';
import type { OffsetAnswer, OffsetQuery } from '../../rpc/generated/varve/v1/admin.ts';
import type { StartPosition } from '../api/consumer.ts';
import { type ClusterMetadata, isUnknownTopic } from '../cluster/cluster-metadata.ts';
import type { LeaderCalls, Waited } from '../cluster/leader-calls.ts';
import { errorOfMessage, VarveError } from '../errors.ts';
import { UnknownWait } from '../retry.ts';
import { MarkerWait } from './marker-wait.ts';

export interface OffsetLookupOptions {
  readonly readCommitted: boolean;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
}

export interface LookupPartition extends TopicPartition {
  /** The look-up fails rather than give the offsets of another topic of that name. */
  readonly topicId?: string;
}

/** With `last`, a `timestampMs` counts back from that time instead of from the end. */
export type LookupPosition =
  | StartPosition
  | { readonly last: number; readonly timestampMs: number };

/**
 * Asks partition leaders for offsets. Retries partitions without a leader, and unknown partitions
 * for a few seconds.
 */
export class OffsetLookup {
  readonly #leaders: LeaderCalls;
  readonly #metadata: ClusterMetadata;

  constructor(leaders: LeaderCalls, metadata: ClusterMetadata) {
    this.#leaders = leaders;
    this.#metadata = metadata;
  }

  /** The offsets at which to begin, in the order of the partitions. */
  async find(
    partitions: readonly LookupPartition[],
    from: StartPosition,
    options: OffsetLookupOptions,
  ): Promise<number[]> {
    return (await this.#find(partitions, from, options, false)) as number[];
  }

  /** Looks up offsets. Gives undefined for partitions whose leaders have not responded in time. */
  findSome(
    partitions: readonly LookupPartition[],
    from: LookupPosition,
    options: OffsetLookupOptions,
  ): Promise<(number | undefined)[]> {
    return this.#find(partitions, from, options, true);
  }

  /** The offsets `count` before `ends`, or the first ones; undefined where either is not known. */
  async countBack(
    partitions: readonly LookupPartition[],
    ends: readonly (number | undefined)[],
    count: number,
    options: OffsetLookupOptions,
    someAreEnough = true,
  ): Promise<(number | undefined)[]> {
    const answered = partitions.filter((_, at) => ends[at] !== undefined);
    const firsts = (await this.#find(answered, 'earliest', options, someAreEnough)).values();
    return ends.map((end) => {
      const first = end === undefined ? undefined : firsts.next().value;
      return first === undefined ? undefined : Math.max(first, end! - count);
    });
  }

  async #find(
    partitions: readonly LookupPartition[],
    from: LookupPosition,
    options: OffsetLookupOptions,
    someAreEnough: boolean,
  ): Promise<(number | undefined)[]> {
    if (typeof from === 'object' && 'offset' in from) return partitions.map(() => from.offset);
    if (typeof from === 'object' && 'last' in from) {
      const end = 'timestampMs' in from ? { timestampMs: from.timestampMs } : 'latest';
      const ends = await this.#find(partitions, end, options, someAreEnough);
      return this.countBack(partitions, ends, from.last, options, someAreEnough);
    }
    const spec =
      typeof from === 'object' ? { timestampMs: from.timestampMs } : { [from]: true as const };
    const offsets = await this.#ask(partitions, spec, options, someAreEnough);
    // No record is as late as the time asked for: begin with the next one that comes.
    const isMissing = (offset: number | undefined): boolean => offset !== undefined && offset < 0;
    const missing = partitions.filter((_, at) => isMissing(offsets[at]));
    if (missing.length === 0) return offsets;
    const latest = await this.#ask(missing, { latest: true }, options, someAreEnough);
    // A matching record may have come meanwhile, or a transaction with one may have ended.
    const again = await this.#ask(missing, spec, options, someAreEnough);
    const found = again.map((offset, at) => (isMissing(offset) ? latest[at] : offset)).values();
    return offsets.map((offset) => (isMissing(offset) ? found.next().value : offset));
  }

  async #ask(
    partitions: readonly LookupPartition[],
    spec: Omit<OffsetQuery, 'topic' | 'partition' | 'topicId'>,
    { timeoutMs, signal, readCommitted }: OffsetLookupOptions,
    someAreEnough: boolean,
  ): Promise<(number | undefined)[]> {
    const markers = new MarkerWait();
    const unknown = new UnknownWait();
    const responses = await this.#leaders[someAreEnough ? 'callSome' : 'call'](
      adminMethods.listOffsets,
      partitions,
      (some) => ({
        // A broker that lags behind may still lead an older topic of the same name.
        partitions: some.map(({ topic, partition, topicId }) => ({
          topic,
          partition,
          ...spec,
          topicId: this.#idOf(topic, topicId),
        })),
        readCommitted,
      }),
      (response: OffsetAnswer, waited: Waited) =>
        this.#isAnswered(response, waited, unknown) && markers.isOver(response, waited),
      { timeoutMs, signal },
    );
    return responses.map((response) =>
      VarveError.is(response) || response.error !== undefined
        ? undefined
        : markers.offsetOf(response),
    );
  }

  /** The cache also goes back to a deleted topic, when a broker that is cut off has refreshed it. */
  #idOf(topic: string, wanted: string | undefined): string {
    const known = this.#metadata.topic(topic)?.topicId ?? wanted ?? '';
    if (wanted !== undefined && known !== wanted) throw topicRecreated(topic);
    return known;
  }

  /** False to retry. Throws an error that is not retriable. */
  #isAnswered(
    { topic, partition, error: message }: OffsetAnswer,
    waited: Waited,
    unknown: UnknownWait,
  ): boolean {
    if (message === undefined) return true;
    // The topic's producers and other consumers share the cached metadata.
    if (message.retriable) void this.#metadata.refresh(topic);
    const error = errorOfMessage(message, `offset of ${topic}-${partition}`);
    // The partitions share one wait, so the error of another one must not start it again.
    const isFinal = isUnknownTopic(error)
      ? unknown.isOver(true, waited.waitedMs)
      : !error.retriable;
    if (waited.isLate || isFinal) throw error;
    return false;
  }
}

export const topicRecreated = (topic: string): VarveError =>
  new VarveError(
    'INCONSISTENT_TOPIC_ID',
    `topic ${topic} was deleted and made anew while it was read: its offsets mean other records now; make a new consumer to read it`,
  );

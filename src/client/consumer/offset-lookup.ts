import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import { adminMethods } from '../../base/rpc/api/services.ts';
import type { OffsetAnswer, OffsetQuery } from '../../base/rpc/generated/varve/v1/admin.ts';
import type { StartPosition } from '../api/consumer.ts';
import { type ClusterMetadata, isUnknownTopic } from '../cluster/cluster-metadata.ts';
import type { LeaderCalls, Waited } from '../cluster/leader-calls.ts';
import { errorOfMessage, VarveError } from '../errors.ts';
import { UnknownWait } from '../retry.ts';
import { LastRecords } from './last-records.ts';
import { MarkerWait } from './marker-wait.ts';

export interface OffsetLookupOptions {
  readonly readCommitted: boolean;
  readonly timeoutMs: number;
  /** A time from which records are deleted fails with OFFSET_OUT_OF_RANGE. */
  readonly needsAll?: boolean;
  readonly signal?: AbortSignal | undefined;
}

export interface LookupPartition extends TopicPartition {
  /** The look-up fails rather than give the offsets of another topic of that name. */
  readonly topicId?: string;
}

/** With `last`, a `timestampMs` counts back from that time instead of from the end. */
export type LookupPosition =
  StartPosition | { readonly last: number; readonly timestampMs: number };

type Spec = Omit<OffsetQuery, 'topic' | 'partition' | 'topicId'>;
type Query = TopicPartition & Spec & { readonly topicId: string | undefined };

const queryOf = ({ topic, partition, topicId }: LookupPartition, spec: Spec): Query => ({
  topic,
  partition,
  topicId,
  ...spec,
});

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

  /** How far compaction has come, in the order of the partitions. */
  async findCompaction(
    partitions: readonly LookupPartition[],
    options: OffsetLookupOptions,
  ): Promise<Pick<OffsetAnswer, 'tombstonesFrom' | 'compactedTo'>[]> {
    const queries = partitions.map((each) => queryOf(each, { earliest: true }));
    return (await this.#answers(queries, options, false)) as OffsetAnswer[];
  }

  /** The records from each position on; undefined where the leader has not responded in time. */
  async countFrom(
    readers: readonly (LookupPartition & { readonly position: number })[],
    options: OffsetLookupOptions,
  ): Promise<(number | undefined)[]> {
    const queries = readers.map((each) =>
      queryOf(each, { latest: true, countFrom: each.position }),
    );
    return (await this.#answers(queries, options, true)).map(
      (end, at) => end && (end.recordCount ?? Math.max(0, end.offset - queries[at]!.countFrom!)),
    );
  }

  /** Looks up offsets. Gives undefined for partitions whose leaders have not responded in time. */
  findSome(
    partitions: readonly LookupPartition[],
    from: LookupPosition,
    options: OffsetLookupOptions,
  ): Promise<(number | undefined)[]> {
    return this.#find(partitions, from, options, true);
  }

  /**
   * Where the partitions end now, once the transactions that are open now have ended. Undefined
   * for partitions whose leaders have not responded in time.
   *
   * @param transactionMs how long those transactions may take
   */
  async findEnds(
    partitions: readonly LookupPartition[],
    options: OffsetLookupOptions,
    transactionMs: number,
  ): Promise<(number | undefined)[]> {
    const latest = partitions.map((each) => queryOf(each, { latest: true }));
    const answers = await this.#answers(latest, options, true);
    const held = latest.filter((_, at) => answers[at]?.highWatermark !== undefined);
    const ends = new Map(answers.map((each) => [each && partitionName(each), each?.highWatermark]));
    const hasEnded = (answer: OffsetAnswer, { isLate }: Waited): boolean => {
      const name = partitionName(answer);
      if (answer.offset >= ends.get(name)!) return true;
      if (!isLate) return false;
      const text = `an open transaction keeps ${name} from being read to its end, from offset ${answer.offset} on; see "varve transaction list"`;
      throw new VarveError('REQUEST_TIMED_OUT', text);
    };
    if (held.length > 0)
      await this.#answers(held, { ...options, timeoutMs: transactionMs }, false, hasEnded);
    return answers.map((each) => each?.highWatermark ?? each?.offset);
  }

  /**
   * Where the last `count` records before `ends` begin, or the first offsets; undefined where
   * either is not known. Markers and aborted records count only with `read_uncommitted`.
   */
  async countBack(
    partitions: readonly LookupPartition[],
    ends: readonly (number | undefined)[],
    count: number,
    options: OffsetLookupOptions,
    someAreEnough = true,
  ): Promise<(number | undefined)[]> {
    const answered = partitions.filter((_, at) => ends[at] !== undefined);
    const firsts = (await this.#find(answered, 'earliest', options, someAreEnough)).values();
    const searches = ends.map((end, at) => {
      const first = end === undefined ? undefined : firsts.next().value;
      if (first === undefined) return undefined;
      return { place: partitions[at]!, search: new LastRecords(first, end!, count) };
    });
    let open = options.readCommitted ? searches.filter((each) => each !== undefined) : [];
    for (;;) {
      open = open.filter(({ search }) => !search.isOver);
      if (open.length === 0) return searches.map((each) => each?.search.start);
      const queries = open.map(({ place, search }) =>
        queryOf(place, { latest: true, countFrom: search.start, countTo: search.end }),
      );
      const answers = await this.#answers(queries, options, false);
      for (const [at, { search }] of open.entries()) {
        const { offset, recordCount = offset - search.start } = answers[at]!;
        search.learn(offset - search.start - recordCount);
      }
    }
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
    spec: Spec,
    options: OffsetLookupOptions,
    someAreEnough: boolean,
  ): Promise<(number | undefined)[]> {
    const markers = new MarkerWait();
    const queries = partitions.map((each) => queryOf(each, spec));
    const answers = await this.#answers(queries, options, someAreEnough, (answer, waited) =>
      markers.isOver(answer, waited),
    );
    const lacking = options.needsAll ? answers.find((answer) => answer?.isIncomplete) : undefined;
    if (lacking !== undefined) throw timeIsGone(lacking);
    return answers.map((answer) => answer && markers.offsetOf(answer));
  }

  /** @param isOver false to ask again */
  async #answers(
    queries: readonly Query[],
    { timeoutMs, signal, readCommitted }: OffsetLookupOptions,
    someAreEnough: boolean,
    isOver: (answer: OffsetAnswer, waited: Waited) => boolean = () => true,
  ): Promise<(OffsetAnswer | undefined)[]> {
    const unknown = new UnknownWait();
    const responses = await this.#leaders[someAreEnough ? 'callSome' : 'call'](queries, {
      method: adminMethods.listOffsets,
      requestOf: (some) => ({
        // A broker that lags behind may still lead an older topic of the same name.
        partitions: some.map((each) => ({
          ...each,
          topicId: this.#idOf(each.topic, each.topicId),
        })),
        readCommitted,
      }),
      isFinal: (response: OffsetAnswer, waited: Waited) =>
        this.#isAnswered(response, waited, unknown) && isOver(response, waited),
      timeoutMs,
      signal,
    });
    return responses.map((response) =>
      VarveError.is(response) || response.error !== undefined ? undefined : response,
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

/** For an answer to a time that is incomplete. */
export const deletedSince = (partition: TopicPartition): string =>
  `records of ${partitionName(partition)} from that time on are deleted`;

export const timeIsGone = (partition: TopicPartition): VarveError =>
  new VarveError(
    'OFFSET_OUT_OF_RANGE',
    `${deletedSince(partition)}; choose a later time, or earliest for what is left`,
  );

import { partitionName, type TopicPartition } from '../../model/ids.ts';
import type { AnyRecord, ClientEnv } from '../client-env.ts';
import { nameOf, namesOf, positionOf, type SeekTarget } from '../consumer/consumer.ts';
import {
  BatchPuller,
  type BatchSource,
  type ConsumedBatch,
  RecordPuller,
} from '../consumer/consumer-pullers.ts';
import { type Puller, PullIterator } from '../consumer/pull-iterator.ts';
import { type ConsumerRecord, RecordDecoder } from '../consumer/record-decoder.ts';
import { argumentError, closedError, VarveError } from '../errors.ts';
import { wholeNumber } from '../options.ts';
import type { OutputOf, Serialization } from '../serializer.ts';
import { GroupDriver, placeOf } from './group-driver.ts';
import { GroupLoop } from './group-loop.ts';
import { type GroupConsumerOptions, groupSettings } from './group-options.ts';
import type { GroupParts } from './group-start.ts';
import type { HeldPartition } from './held-partition.ts';
import { type Handler, RecordRunner, type RunOptions } from './record-runner.ts';

type RecordPlace = TopicPartition & { readonly offset: number };

/**
 * A member of a consumer group. It reads the partitions that the group gives to it, and the group
 * keeps how far:
 *
 *     for await (const record of consumer) …
 *
 * A record counts as processed when the loop asks for the next one. Whatever happens, each record
 * is processed at least once. `batches()` and `run()` are two more ways to read; a member has one
 * loop at a time.
 */
export class GroupConsumer<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>
  implements AsyncIterable<ConsumerRecord<OutputOf<K>, OutputOf<V>>>
{
  readonly #env: ClientEnv;
  readonly #parts: GroupParts;
  readonly #decoder: RecordDecoder<OutputOf<K>, OutputOf<V>>;
  readonly #driver: GroupDriver;
  #hasCommittedAhead = false;

  constructor(options: GroupConsumerOptions<K, V>, env: ClientEnv, parts: GroupParts) {
    const settings = groupSettings(options, parts);
    this.#env = env;
    this.#parts = parts;
    this.#decoder = new RecordDecoder(options, settings.fetching.maxDecompressedBytes);
    this.#driver = new GroupDriver(settings, options, env, parts);
  }

  [Symbol.asyncIterator](): AsyncIterator<ConsumerRecord<OutputOf<K>, OutputOf<V>>, undefined> {
    return this.#loop((source) => new RecordPuller(source, this.#decoder));
  }

  /**
   * The same records, a batch at a time. A batch counts as processed when the loop asks for the
   * next one.
   */
  batches(): AsyncIterable<ConsumedBatch<OutputOf<K>, OutputOf<V>>> {
    return {
      [Symbol.asyncIterator]: () => this.#loop((source) => new BatchPuller(source, this.#decoder)),
    };
  }

  /**
   * Works on many records at a time. A record counts as processed when its handler has returned.
   * Ends after `stop` or `close`, or rejects with the first error that a handler throws, which gets
   * a property `record`. In each case no further handler begins, and those that run are waited for.
   */
  run(handler: Handler<ConsumerRecord<OutputOf<K>, OutputOf<V>>>): Promise<void>;
  run(
    options: RunOptions,
    handler: Handler<ConsumerRecord<OutputOf<K>, OutputOf<V>>>,
  ): Promise<void>;
  async run(
    first: RunOptions | Handler<ConsumerRecord<OutputOf<K>, OutputOf<V>>>,
    second?: Handler<ConsumerRecord<OutputOf<K>, OutputOf<V>>>,
  ): Promise<void> {
    const [options, handler] = typeof first === 'function' ? [{}, first] : [first, second];
    if (typeof handler !== 'function' || (handler === first && second !== undefined)) {
      throw argumentError(
        'call `run(handler)` or `run(options, handler)`, with a function as the handler',
      );
    }
    this.#parts.unknown.check<RunOptions>('`run`', options, { concurrency: true, order: true });
    const traced = this.#env.tracing?.handler(handler) ?? handler;
    const runner = new RecordRunner(options, traced, this.#driver, this.#parts.pacer);
    await runner.run((source) => new RecordPuller(source, this.#decoder));
  }

  /** The partitions that this member reads now. */
  get assignment(): readonly TopicPartition[] {
    return this.#driver.state.held.all.filter(({ isStarted }) => isStarted).map(placeOf);
  }

  /**
   * Offset of the record that is handed out next; `undefined` if this member does not have the
   * partition.
   */
  position(place: TopicPartition): number | undefined {
    return this.#heldOf(place)?.position;
  }

  /**
   * For each partition of this member, how many records it has not been handed yet. Asks the
   * leaders.
   */
  async lag(): Promise<(TopicPartition & { readonly lag: number })[]> {
    const { state, start } = this.#driver;
    const held = [...state.held.all];
    const [firsts, ends, counts] = await Promise.all([
      start.find(held, 'earliest'),
      start.find(held, 'latest'),
      start.countRecords(held),
    ]);
    return held.map((each, at) => ({
      ...placeOf(each),
      lag: counts[at] ?? Math.max(0, ends[at]! - Math.max(firsts[at]!, each.position)),
    }));
  }

  /**
   * Goes on in a partition of this member at an offset, or at the first record of a time or later.
   * When it has resolved, no record from before begins. The group's offset follows, but with
   * `commit: 'manual'` only backwards.
   */
  async seek(target: SeekTarget): Promise<void> {
    const position = positionOf(target);
    const held = this.#heldOf(target);
    if (this.#driver.state.isClosing && held === undefined) throw closedError('consumer');
    if (held === undefined) {
      throw argumentError(
        `this member does not have ${nameOf(target)}; \`assignment\` lists its partitions, and option \`onAssigned\` tells of new ones`,
      );
    }
    const { start } = this.#driver;
    const offset = target.offset ?? (await start.find([held], position))[0]!;
    // Beyond the end the member would be out of range, and go back to the first record.
    if (target.offset !== undefined && !held.hasMet(offset - 1)) {
      const end = await start.endOfLog(held);
      const text = `${nameOf(target)} ends at offset ${end}; seek to that or an earlier one, not to ${offset}`;
      if (offset > end) throw new VarveError('OFFSET_OUT_OF_RANGE', text);
    }
    if (held.isLost) throw lostError(held);
    held.seek(offset);
    this.#driver.update();
  }

  /**
   * Begins no record of these partitions until `resume`. The member keeps them, and pauses them
   * also if it gets them later.
   */
  pause(partitions: readonly TopicPartition[]): void {
    this.#driver.state.setPaused(namesOf(partitions), true);
    this.#driver.update();
  }

  /** Goes on with partitions that were paused. */
  resume(partitions: readonly TopicPartition[]): void {
    this.#driver.state.setPaused(namesOf(partitions), false);
    this.#driver.update();
  }

  /**
   * Commits now: up to and including `record`, or without one, everything that is processed. In
   * `run` the offset still waits for earlier records whose handlers have not returned. Rejects if
   * the group has given the partition to another member.
   */
  async commit(record?: RecordPlace): Promise<void> {
    if (record === undefined) return await this.#driver.commits.store();
    const givenBack = this.#driver.state.givenBack(checked(record));
    if (givenBack !== undefined) {
      this.#driver.state.approveThrough(givenBack, offsetOf(record));
      if (await this.#driver.lateCommits.store(givenBack)) return;
    }
    const held = this.#heldOf(record);
    if (held === undefined || held.isLost) throw lostError(record);
    if (!held.hasMet(offsetOf(record))) this.#warnOfCommitAhead(record);
    this.#driver.state.approveThrough(held, offsetOf(record));
    if (held.isPaused) this.#driver.update();
    await this.#driver.commits.store();
    // The member may have lost the partition before this commit had its turn.
    if (held.isLost && (held.stored?.offset ?? -1) <= record.offset) throw lostError(record);
  }

  /**
   * The work on a record goes on outside the loop: the offset does not pass it until `finish`, and
   * the partition stays.
   */
  begin(record: RecordPlace): void {
    this.#heldOf(checked(record))?.begin(offsetOf(record));
  }

  /** A record is processed. The next commit stores that. */
  finish(record: RecordPlace): void {
    const givenBack = this.#driver.state.givenBack(checked(record));
    const held = givenBack ?? this.#heldOf(record);
    if (held === undefined) return;
    this.#driver.state.approve(held, offsetOf(record));
    if (givenBack?.isLost) this.#driver.lateCommits.storeSoon(givenBack);
    if (held.isPaused) this.#driver.update();
  }

  /** A record was not processed: it is handed out again, with all that follow it. */
  giveUp(record: RecordPlace): void {
    this.#heldOf(checked(record))?.repeatFrom(offsetOf(record));
    this.#driver.update();
  }

  /**
   * Begins no more records, and ends the loop after those that it works on. `close` then stores the
   * offsets, and leaves.
   */
  stop(): void {
    this.#driver.state.stop();
    this.#driver.update();
  }

  /**
   * Begins no more records, waits for those that run, stores the offsets, and leaves the group. It
   * waits at most for `closeTimeoutMs` or until the signal aborts, and never for the handler or
   * loop that calls it.
   */
  close(options?: { readonly signal?: AbortSignal }): Promise<void> {
    this.#parts.unknown.check('`close`', options, { signal: true });
    return this.#driver.close(options?.signal);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #loop<T extends AnyRecord | ConsumedBatch<unknown, unknown>>(
    pullerOf: (source: BatchSource) => Puller<T>,
  ): AsyncIterator<T, undefined> {
    const loop = new GroupLoop(this.#driver, pullerOf);
    return loop.marking(
      new PullIterator(this.#env.tracing?.puller(loop) ?? loop, this.#parts.pacer),
    );
  }

  /** Other clients take the offset of the next record. Here that would skip a record. */
  #warnOfCommitAhead({ topic, partition, offset }: RecordPlace): void {
    if (this.#hasCommittedAhead) return;
    this.#hasCommittedAhead = true;
    this.#parts.logger.warn(
      { topic, partition, offset },
      'a commit passes a record that this member has not handed out; give `commit` the last processed record, not the offset after it',
    );
  }

  #heldOf({ topic, partition }: TopicPartition): HeldPartition | undefined {
    return this.#driver.state.held.get(topic, partition);
  }
}

function checked(record: RecordPlace): RecordPlace {
  if (typeof record?.topic === 'string') return record;
  throw argumentError('give one record, or an object with its `topic`, `partition` and `offset`');
}

const offsetOf = ({ offset }: RecordPlace): number =>
  wholeNumber('the offset of a record', offset, { min: -1 });

const lostError = (of: TopicPartition): VarveError =>
  new VarveError(
    'STALE_MEMBER_EPOCH',
    `the group has given ${partitionName(of)} to another member, which gets the record again`,
  );

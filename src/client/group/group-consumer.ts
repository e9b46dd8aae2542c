import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import type { SeekTarget } from '../api/consumer.ts';
import type * as api from '../api/group.ts';
import type { GroupConsumerOptions, Handler, RunOptions } from '../api/group.ts';
import type { ConsumedBatch, ConsumerRecord, RecordPlace } from '../api/records.ts';
import type { OutputOf, Serialization } from '../api/serialization.ts';
import type { AnyRecord, ClientEnv } from '../client-env.ts';
import { nameOf, namesOf, positionOf } from '../consumer/consumer.ts';
import { BatchPuller, type BatchSource, RecordPuller } from '../consumer/consumer-pullers.ts';
import { DecodeRetries } from '../consumer/decode-retries.ts';
import { type Puller, PullIterator } from '../consumer/pull-iterator.ts';
import { RecordDecoder } from '../consumer/record-decoder.ts';
import { argumentError, closedError, VarveError } from '../errors.ts';
import { closeWith, isHandler, wholeNumber } from '../options.ts';
import { GroupDriver, placeOf } from './group-driver.ts';
import { GroupLoop } from './group-loop.ts';
import { groupSettings } from './group-options.ts';
import type { GroupDeps } from './group-start.ts';
import type { HeldPartition } from './held-partition.ts';
import { RecordRunner } from './run/record-runner.ts';
import { runSettings } from './run/run-options.ts';

/** Reads the partitions that its group assigns to it, and commits their offsets. */
export class GroupConsumer<K extends Serialization = 'bytes', V extends Serialization = 'bytes'>
  implements api.GroupConsumer<K, V>
{
  readonly #env: ClientEnv;
  readonly #deps: GroupDeps;
  readonly #decoder: RecordDecoder<OutputOf<K>, OutputOf<V>>;
  readonly #driver: GroupDriver;

  constructor(options: GroupConsumerOptions<K, V>, env: ClientEnv, deps: GroupDeps) {
    const settings = groupSettings(options, deps);
    this.#env = env;
    this.#deps = deps;
    this.#decoder = new RecordDecoder(
      options,
      settings.fetching.maxDecompressedBytes,
      new DecodeRetries(options, env, deps.logger),
    );
    this.#driver = new GroupDriver(settings, options, env, deps);
  }

  [Symbol.asyncIterator](): AsyncIterator<ConsumerRecord<OutputOf<K>, OutputOf<V>>, undefined> {
    return this.#loop((source) => new RecordPuller(source, this.#decoder));
  }

  batches(): AsyncIterable<ConsumedBatch<OutputOf<K>, OutputOf<V>>> {
    return {
      [Symbol.asyncIterator]: () => this.#loop((source) => new BatchPuller(source, this.#decoder)),
    };
  }

  run(handler: Handler<ConsumerRecord<OutputOf<K>, OutputOf<V>>>): Promise<void>;
  run(
    options: RunOptions<ConsumerRecord<OutputOf<K>, OutputOf<V>>>,
    handler: Handler<ConsumerRecord<OutputOf<K>, OutputOf<V>>>,
  ): Promise<void>;
  async run(
    first:
      | RunOptions<ConsumerRecord<OutputOf<K>, OutputOf<V>>>
      | Handler<ConsumerRecord<OutputOf<K>, OutputOf<V>>>,
    second?: Handler<ConsumerRecord<OutputOf<K>, OutputOf<V>>>,
  ): Promise<void> {
    const [options, handler] = typeof first === 'function' ? [{}, first] : [first, second];
    if (!isHandler(handler) || (handler === first && second !== undefined)) {
      throw argumentError(
        'call `run(handler)` or `run(options, handler)`, with a function as the handler',
      );
    }
    const { yielder, logger } = this.#deps;
    const deps = { env: this.#env, driver: this.#driver, decoder: this.#decoder, yielder, logger };
    await new RecordRunner(runSettings(options), handler as Handler<AnyRecord>, deps).run();
  }

  get assignment(): readonly TopicPartition[] {
    return this.#driver.state.held.all.filter(({ isStarted }) => isStarted).map(placeOf);
  }

  position(place: TopicPartition): number | undefined {
    return this.#heldOf(place)?.position;
  }

  async lag(): Promise<(TopicPartition & { readonly lag: number })[]> {
    const { state, start } = this.#driver;
    const held = [...state.held.all];
    // Taken together, as `run` goes on during the calls.
    const read = held.map(({ position, waitingCount }) => ({ position, waitingCount }));
    // Without ids, so that a topic that was just created again does not fail the others.
    const places = held.map(placeOf);
    const [firsts, ends, counts] = await Promise.all([
      start.find(places, 'earliest'),
      start.find(places, 'latest'),
      start.countRecords(held),
    ]);
    return places.map((place, at) => ({
      ...place,
      lag:
        read[at]!.waitingCount +
        (counts[at] ?? Math.max(0, ends[at]! - Math.max(firsts[at]!, read[at]!.position))),
    }));
  }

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

  pause(partitions: readonly TopicPartition[]): void {
    this.#driver.state.setPaused(namesOf(partitions), true);
    this.#driver.update();
  }

  resume(partitions: readonly TopicPartition[]): void {
    this.#driver.state.setPaused(namesOf(partitions), false);
    this.#driver.update();
  }

  async commit(record?: RecordPlace): Promise<void> {
    if (record === undefined) return await this.#driver.commits.store();
    const givenBack = this.#driver.state.givenBack(checked(record));
    if (givenBack !== undefined) {
      this.#requireMet(givenBack, record);
      this.#driver.state.approveThrough(givenBack, offsetOf(record));
      if (await this.#driver.lateCommits.store(givenBack)) return;
    }
    const held = this.#heldOf(record);
    if (held === undefined || held.isLost) throw lostError(record);
    this.#requireMet(held, record);
    this.#driver.state.approveThrough(held, offsetOf(record));
    if (held.isPaused) this.#driver.update();
    await this.#driver.commits.store();
    // The member may have lost the partition before this commit was sent.
    if (held.isLost && (held.stored?.offset ?? -1) <= record.offset) throw lostError(record);
  }

  begin(record: RecordPlace): void {
    this.#heldOf(checked(record))?.begin(offsetOf(record));
  }

  finish(record: RecordPlace): void {
    const givenBack = this.#driver.state.givenBack(checked(record));
    const held = givenBack ?? this.#heldOf(record);
    if (held === undefined) return;
    this.#driver.state.approve(held, offsetOf(record));
    if (givenBack?.isLost) this.#driver.lateCommits.storeSoon(givenBack);
    if (held.isPaused) this.#driver.update();
  }

  giveUp(record: RecordPlace): void {
    this.#heldOf(checked(record))?.repeatFrom(offsetOf(record));
    this.#driver.update();
  }

  get done(): Promise<void> {
    return this.#driver.done;
  }

  stop(): void {
    this.#driver.stop();
  }

  close(options?: { readonly signal?: AbortSignal }): Promise<void> {
    return closeWith(options, (signal) => this.#driver.close(signal));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  #loop<T extends AnyRecord | ConsumedBatch<unknown, unknown>>(
    pullerOf: (source: BatchSource) => Puller<T>,
  ): AsyncIterator<T, undefined> {
    const loop = new GroupLoop(this.#driver, pullerOf);
    const { group } = this.#driver.settings.session;
    return loop.marking(
      new PullIterator(this.#env.tracing?.puller(loop, group) ?? loop, this.#deps.yielder),
    );
  }

  /** Other clients take the offset of the next record. Here that would skip a record. */
  #requireMet(held: HeldPartition, record: RecordPlace): void {
    if (this.#driver.state.hasMet(held, offsetOf(record))) return;
    throw argumentError(
      `this member has not handed out offset ${record.offset} of ${partitionName(record)}; give \`commit\` the last processed record, not the offset after it, or skip records with \`seek\``,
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

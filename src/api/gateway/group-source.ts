import { ApiError, Errors } from '../../base/model/errors.ts';
import { MAX_RECORDS, recordMethods } from '../../base/rpc/api/record-service.ts';
import type { ConsumeRequest, Record } from '../../base/rpc/generated/varve/records/v1/records.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import type { BatchSource } from '../../client/consumer/consumer-pullers.ts';
import { GroupDriver } from '../../client/group/group-driver.ts';
import { groupSettings } from '../../client/group/group-options.ts';
import type { HeldPartition, Work } from '../../client/group/held-partition.ts';
import { type Call, demandOn } from './call.ts';
import { CREDIT_BYTES } from './fetch-queue.ts';
import type { Ending, Source } from './member.ts';
import type { Subject } from './members.ts';
import { RecordCache, USUAL_LIMIT } from './records.ts';
import type { NeedsPermit, ResponsePermit } from './response-permit.ts';
import { invalid } from './statuses.ts';

const MAX_TOPICS = 1_000;
const GROWN_LIMIT = 4_000;
/** A new record waits for what was fetched before it, so a member's first fetch is small. */
const SMALL_RECORD_BYTES = 128;

export function groupOf(call: Call, request: ConsumeRequest): Subject {
  const topics = [...new Set(request.topics)].sort();
  demandOn(call, 'group', request.group, 'Read');
  if (topics.length === 0 || topics.length > MAX_TOPICS)
    throw invalid(`the request names ${topics.length} topics; name 1 to ${MAX_TOPICS}`);
  for (const topic of topics) demandOn(call, 'topic', topic, 'Read');
  const open = (logger: Logger, onRecords: () => void): Source =>
    new GroupSource(call, { ...request, topics }, logger, onRecords);
  return {
    name: `group ${request.group}`,
    topics,
    usualLimit: USUAL_LIMIT,
    grownLimit: GROWN_LIMIT,
    maxLimit: MAX_RECORDS,
    minWaitMs: 0,
    isExclusive: true,
    open,
    leaveWith: (cursor) => ({
      path: recordMethods.consume.path,
      request: recordMethods.consume.request.encode({
        ...request,
        cursor,
        extend: false,
        leave: true,
      }),
    }),
  };
}

/** Serves `Consume` with the client's group member, which joins, rebalances and commits as usual. */
class GroupSource implements Source {
  readonly locks = [];
  readonly #driver: GroupDriver;
  readonly #batches: BatchSource;
  readonly #records: RecordCache;
  #inHand: readonly Work[] = [];
  #finished: readonly Work[] = [];

  constructor(
    { node, caller, client }: Call,
    { group, topics, fromLatest, skipDeleted, limit }: ConsumeRequest,
    logger: Logger,
    onRecords: () => void,
  ) {
    const options = {
      group,
      topics,
      ...(fromLatest && { from: 'latest' as const }),
      ...(skipDeleted && { onOutOfRange: 'earliest' as const }),
      prefetchBytes: CREDIT_BYTES,
      clientId: caller.clientId || 'varve-consume',
    } as const;
    const settings = groupSettings(options, client.deps);
    const first = { limit: limit || USUAL_LIMIT, recordBytes: SMALL_RECORD_BYTES };
    this.#records = new RecordCache(node.env.timers, onRecords, first);
    const deps = { ...client.deps, logger, control: this.#records.queue };
    this.#driver = new GroupDriver(settings, options, node.env, deps);
    this.#batches = this.#driver.open({
      kind: 'in order',
      onChange() {},
      onClosedBy() {},
      onAbort() {},
    });
    this.#records.attach(this.#driver.fetcher, this.#batches);
  }

  get heldBytes(): number {
    return this.#records.heldBytes;
  }

  get isPlaced(): boolean {
    return this.#driver.start.isPrepared;
  }

  get isRefetching(): boolean {
    return this.#records.queue.isRefetching;
  }

  get hasLost(): boolean {
    return this.#inHand.some(({ held }) => held.isLost);
  }

  take(limit: number, permit: ResponsePermit): Record[] | NeedsPermit {
    this.#driver.throwIfFailed();
    const { state } = this.#driver;
    const records = limit === 0 ? [] : this.#records.take(limit, permit);
    if ('neededBytes' in records) return records;
    const heldOf = ({ topic, partition }: Record): HeldPartition =>
      state.held.get(topic, partition)!;
    const works = Array.from(Map.groupBy(records, heldOf), ([held, own]) => ({
      held,
      offsets: own.map(({ offset }) => offset),
    }));
    // The session may have ended between two batches.
    this.#inHand = works.filter((work) => state.beginWork(work));
    if (this.#inHand.length === works.length) return records;
    const kept = new Set(this.#inHand.map(({ held }) => held));
    return records.filter((record) => kept.has(heldOf(record)));
  }

  changed(): Promise<unknown> {
    return this.#records.changed();
  }

  rest(): void {
    this.#records.queue.endCall();
  }

  finish(): void {
    this.#finished = this.#inHand;
    this.#putDown(true);
  }

  giveBack(): void {
    this.#records.queue.expectRefetch();
    this.#putDown(false);
    this.#driver.update();
  }

  drop(): void {
    this.#records.drop();
  }

  async close(why: Ending): Promise<void> {
    this.giveBack();
    this.#records.queue.stopWaiting();
    this.#batches.end();
    // A caller that leaves waits for the commit, also through a failover. The node itself does not.
    await this.#driver.close(why === 'dismissed' ? AbortSignal.abort() : undefined);
    if (this.#finished.some(({ held, offsets }) => (held.stored?.offset ?? -1) <= offsets.at(-1)!))
      throw new ApiError(Errors.UNKNOWN_MEMBER_ID);
  }

  #putDown(isFinished: boolean): void {
    const works = this.#inHand;
    this.#inHand = [];
    for (const work of works) this.#driver.state.endWork(work, isFinished);
    // The member may wait for this work to give up a partition.
    if (works.some(({ held }) => held.isPaused)) this.#driver.update();
  }
}

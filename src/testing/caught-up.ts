import { withTimeout } from '../base/env/abortable.ts';
import { NodeTimers } from '../base/env/node-timers.ts';
import { partitionName, type TopicPartition } from '../base/model/ids.ts';
import { silentLogger } from '../base/telemetry/logger.ts';
import type { Admin } from '../client/api/admin.ts';
import type { GroupMember } from '../client/api/admin-groups.ts';
import type { CallOptions } from '../client/api/calls.ts';
import type { Client } from '../client/api/client.ts';
import { connect } from '../client/connect.ts';
import { UNTIL_READABLE_END } from '../client/consumer/consumer-options.ts';
import { argumentError, VarveError } from '../client/errors.ts';
import { milliseconds, onlyKnown, text, topicName } from '../client/options.ts';
import type { KafkaReaders } from './kafka-readers.ts';
import type { AdminTarget } from './test-options.ts';
import { waitUntil } from './wait-until.ts';

/** Options of `caughtUp`. */
export interface CaughtUpOptions {
  /** The topics to wait for. By default those that the group reads, or has committed offsets of. */
  readonly topics?: readonly string[];
  /** 10,000 by default. Then the wait fails, and names the partitions that are behind. */
  readonly timeoutMs?: number;
}

/** The last call needs enough time to report what is missing. */
const MIN_CALL_MS = 1_000;
const MAX_NAMED = 5;
const timers = new NodeTimers({ keepProcess: true });

interface End extends TopicPartition {
  readonly offset: number;
}

/** Resolves when a group has committed all records that its topics have now, or a queue has no job. */
export async function caughtUp(
  target: AdminTarget,
  readers: KafkaReaders,
  group: string,
  options: CaughtUpOptions,
): Promise<void> {
  text('the id of a group', group);
  onlyKnown('`caughtUp`', options, { topics: true, timeoutMs: true });
  const { topics } = options;
  if (topics !== undefined && (!Array.isArray(topics) || topics.length === 0)) {
    throw argumentError("`topics` is a list of names, such as ['orders']");
  }
  const timeoutMs = milliseconds('timeoutMs', options.timeoutMs ?? 10_000, 1);
  const names = topics?.map(topicName);
  const client = await connect({ ...target, logger: silentLogger, tracing: false });
  const progress = new GroupProgress(client, readers, group, names);
  try {
    await waitUntil(`group ${group} has not caught up`, timeoutMs, async (leftMs) => {
      try {
        const call = { timeoutMs: Math.max(leftMs, MIN_CALL_MS) };
        const isQueue = (await client.admin().listQueues(call)).some(({ name }) => name === group);
        return await (isQueue
          ? unfinished(client.admin(), group, names, call)
          : progress.missing(call));
      } catch (error) {
        if (!VarveError.is(error)) throw error;
        // The first member may still be on its way.
        if (error.retriable || error.code === 'GROUP_ID_NOT_FOUND') return error.message;
        throw error;
      }
    });
  } finally {
    await client.close();
  }
}

async function unfinished(
  admin: Admin,
  queue: string,
  topics: readonly string[] | undefined,
  options: CallOptions,
): Promise<string | undefined> {
  const described = await admin.describeQueue(queue, options);
  const { partitions, obstacles, paused, retrying, waiting, rate, perKey } = described;
  const count = partitions
    .filter(({ topic }) => topics?.includes(topic) ?? true)
    .reduce((sum, each) => sum + each.waiting + each.running + each.retrying + each.dying, 0);
  if (count === 0 || obstacles.length > 0) return obstacles[0];
  const reasons = [`it is a queue with ${count} unfinished jobs`];
  if (paused) reasons.push('it is paused');
  if (retrying > 0) reasons.push(`${retrying} wait for a retry, and each skip() gives one`);
  if (waiting + retrying > 0 && (rate || perKey?.rate))
    reasons.push('its rate limit runs in real time despite skip(), so raise it with alterQueue');
  return reasons.join('; ');
}

const clientIdOf = (members: readonly GroupMember[], place: TopicPartition): string | undefined =>
  members.find(({ partitions }) => partitions.map(partitionName).includes(partitionName(place)))
    ?.clientId;

class GroupProgress {
  readonly #client: Client;
  readonly #admin: Admin;
  readonly #readers: KafkaReaders;
  readonly #group: string;
  readonly #topics: readonly string[] | undefined;
  /** Asked once for each topic, so that a producer that goes on cannot prolong the wait. */
  readonly #ends = new Map<string, readonly End[]>();
  /** The results of `#isEmpty`, which each poll would read again. */
  readonly #emptyRanges = new Map<string, boolean>();

  constructor(
    client: Client,
    readers: KafkaReaders,
    group: string,
    topics: readonly string[] | undefined,
  ) {
    this.#client = client;
    this.#admin = client.admin();
    this.#readers = readers;
    this.#group = group;
    this.#topics = topics;
  }

  async missing(options: CallOptions): Promise<string | undefined> {
    const { partitions, members } = await this.#admin.describeGroup(this.#group, options);
    const topics = this.#topics ?? partitions.map(({ topic }) => topic);
    if (topics.length === 0) return 'it reads no partition';
    // All partitions of a topic count: during a rebalance the group lists only some.
    for (const topic of topics) {
      if (!this.#ends.has(topic)) this.#ends.set(topic, await this.#endsOf(topic, options));
    }
    const known = new Map(partitions.map((each) => [partitionName(each), each]));
    const behind: string[] = [];
    for (const end of [...this.#ends.values()].flat()) {
      const name = partitionName(end);
      const { offset = -1 } = known.get(name) ?? {};
      if (end.offset === 0 || offset >= end.offset) continue;
      const clientId = clientIdOf(members, end);
      if (await this.#hasNothingToRead(end, offset, clientId, options)) continue;
      const isAmbiguous =
        offset < 0 && clientId !== undefined && this.#readers.of(clientId, end).length > 1;
      const hint = isAmbiguous
        ? ` (if it starts at the end, give it a client id other than ${clientId})`
        : '';
      behind.push(
        `${offset < 0 ? 'nothing' : `offset ${offset}`} of ${name}, which ends at ${end.offset}${hint}`,
      );
    }
    if (behind.length === 0) return undefined;
    const more = behind.length > MAX_NAMED ? `; ${behind.length - MAX_NAMED} more are behind` : '';
    return `it has committed ${behind.slice(0, MAX_NAMED).join('; ')}${more}`;
  }

  /** Some Kafka clients commit neither where they start, nor past markers and aborted records. */
  async #hasNothingToRead(
    end: End,
    committed: number,
    clientId: string | undefined,
    options: CallOptions,
  ): Promise<boolean> {
    if (clientId === undefined) return this.#isEmpty(Math.max(0, committed), end, false, options);
    const readers = this.#readers.of(clientId, end);
    if (readers.length === 0) return false;
    const from =
      committed >= 0 ? committed : Math.min(...readers.map(({ skippedTo }) => skippedTo));
    const readsAborted = readers.some((each) => each.readsAborted);
    if (!(await this.#isEmpty(from, end, readsAborted, options))) return false;
    // The readers may all belong to other groups with this client id, until each group has fetched.
    const { groups } = await this.#admin.listGroups(options);
    const all = await Promise.all(
      groups.map(({ groupId }) => this.#admin.describeGroup(groupId, options)),
    );
    return (
      all.filter(({ members }) => clientIdOf(members, end) === clientId).length <= readers.length
    );
  }

  async #isEmpty(
    from: number,
    end: End,
    readsAborted: boolean,
    { timeoutMs = MIN_CALL_MS }: CallOptions,
  ): Promise<boolean> {
    const key = `${partitionName(end)} ${from} ${readsAborted}`;
    const known = from >= end.offset || this.#emptyRanges.get(key);
    if (known !== undefined) return known;
    const consumer = this.#client.consumer({
      topics: [{ topic: end.topic, partitions: [end.partition] }],
      from: { offset: from },
      ...UNTIL_READABLE_END,
      onOutOfRange: 'earliest',
      isolation: readsAborted ? 'read_uncommitted' : 'read_committed',
      requestTimeoutMs: timeoutMs,
    });
    // A consumer waits for a lost leader without a limit.
    const first = await withTimeout(
      timeoutMs,
      timers,
      () => consumer[Symbol.asyncIterator]().next(),
      undefined,
    ).finally(() => consumer.close());
    if (first === undefined) return false;
    const isEmpty = first.done === true || first.value.offset >= end.offset;
    this.#emptyRanges.set(key, isEmpty);
    return isEmpty;
  }

  async #endsOf(topic: string, options: CallOptions): Promise<End[]> {
    const { partitions } = await this.#admin.describeTopic(topic, options);
    const ends = await this.#admin.listOffsets(
      partitions.map(({ partition }) => ({ topic, partition, at: 'latest' })),
      // A member cannot pass an open transaction.
      { ...options, isolation: 'read_committed' },
    );
    for (const { error } of ends) if (error !== undefined) throw error;
    return ends;
  }
}

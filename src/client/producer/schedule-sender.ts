import { partitionForKey } from '../../codec/murmur2.ts';
import { nextTurn } from '../../env/abortable.ts';
import { randomId } from '../../env/random-id.ts';
import {
  MAX_REPEATING_ENTRIES,
  MAX_SCHEDULED_BYTES,
  MAX_SCHEDULED_HEADERS,
  MAX_SERIAL,
  repeats,
  scheduleEntryBytes,
  scheduleMethod,
} from '../../rpc/api/schedule-service.ts';
import { adminMethods } from '../../rpc/api/services.ts';
import type { Error as ErrorMessage } from '../../rpc/generated/varve/v1/error.ts';
import type { ScheduleEntry } from '../../rpc/generated/varve/v1/schedule.ts';
import type { Scheduled } from '../api/producer.ts';
import type { ClientEnv } from '../client-env.ts';
import type { BrokerChannels } from '../cluster/broker-channels.ts';
import type { ClusterMetadata, TopicMetadata } from '../cluster/cluster-metadata.ts';
import { argumentError, closedError, errorOfMessage, VarveError } from '../errors.ts';
import { Fifo } from '../fifo.ts';
import { Retry } from '../retry.ts';
import { MAX_WAITING, noPartition } from './admission.ts';
import type { PartitionChoice } from './partitioner.ts';

/** A broker limits the memory of a decoded request, so entries and headers count, too. */
const MAX_REQUEST_OBJECTS = 4_000;
/** Longer than a broker waits for another one. */
const ATTEMPT_TIMEOUT_MS = 6_000;

export interface ScheduleSenderSettings {
  readonly deliveryTimeoutMs: number;
  /** A request is full at this size. */
  readonly messageBytes: number;
  readonly partitioner?: PartitionChoice | undefined;
}

export interface ScheduleSenderDeps {
  readonly channels: BrokerChannels;
  readonly metadata: ClusterMetadata;
}

/** A call of `schedule` or `cancel`. */
interface Call extends PromiseWithResolvers<Scheduled> {
  entry: ScheduleEntry;
  readonly bytes: number;
  readonly deadlineMs: number;
  readonly signal: AbortSignal | undefined;
}

/** The calls for one topic. One request is under way at a time, which keeps their order. */
interface Line {
  readonly topic: string;
  readonly waiting: Fifo<Call>;
  /** The calls of the request that is under way; null if the line is idle. */
  running: readonly Call[] | null;
  producerId: number | undefined;
  serial: number;
}

/** Sends the entries of `schedule` and `cancel` to any broker, which passes them on. */
export class ScheduleSender {
  readonly #settings: ScheduleSenderSettings;
  readonly #env: ClientEnv;
  readonly #deps: ScheduleSenderDeps;
  readonly #lines = new Map<string, Line>();
  readonly #closing = new AbortController();
  #waitingCount = 0;
  #idPrefix: string | undefined;
  #ids = 0;

  constructor(settings: ScheduleSenderSettings, env: ClientEnv, deps: ScheduleSenderDeps) {
    this.#settings = settings;
    this.#env = env;
    this.#deps = deps;
  }

  newId(): string {
    this.#idPrefix ??= randomId(this.#env.random);
    return `${this.#idPrefix}.${(this.#ids++).toString(36)}`;
  }

  /** The topics that are scheduled to. */
  topics(): string[] {
    return [...this.#lines.keys()];
  }

  send(topic: string, entry: ScheduleEntry, signal: AbortSignal | undefined): Promise<Scheduled> {
    const bytes = scheduleEntryBytes(entry);
    this.#check(topic, entry, bytes);
    let line = this.#lines.get(topic);
    if (line === undefined) {
      line = { topic, waiting: new Fifo(), running: null, producerId: undefined, serial: 0 };
      this.#lines.set(topic, line);
    }
    const deadlineMs = this.#env.clock.monotonicMs() + this.#settings.deliveryTimeoutMs;
    const { promise, resolve, reject } = Promise.withResolvers<Scheduled>();
    line.waiting.push({ entry, bytes, deadlineMs, signal, promise, resolve, reject });
    this.#waitingCount++;
    if (line.running === null) void this.#drain(line);
    return promise;
  }

  /** Resolves when all calls so far have settled. */
  async flush(): Promise<void> {
    const calls = [...this.#lines.values()].flatMap((line) => [
      ...(line.running ?? []),
      ...line.waiting,
    ]);
    await Promise.allSettled(calls.map(({ promise }) => promise));
  }

  /** Fails the calls that have no response. */
  close(): void {
    this.#closing.abort(closedError('producer'));
  }

  #check(topic: string, { headers }: ScheduleEntry, bytes: number): void {
    if (bytes > MAX_SCHEDULED_BYTES) {
      const message = `a record for ${topic} takes ${bytes} bytes; at most ${MAX_SCHEDULED_BYTES} can be scheduled`;
      throw new VarveError('MESSAGE_TOO_LARGE', message);
    }
    if (headers.length > MAX_SCHEDULED_HEADERS)
      throw argumentError(
        `a scheduled record has ${MAX_SCHEDULED_HEADERS} headers at most, not ${headers.length}`,
      );
    if (this.#waitingCount >= MAX_WAITING) {
      const message = `${MAX_WAITING} calls of schedule() and cancel() wait already; await some of them first`;
      throw new VarveError('BUFFER_FULL', message, { retriable: true });
    }
  }

  async #drain(line: Line): Promise<void> {
    line.running = [];
    while (line.waiting.size > 0) {
      // The calls of one turn share a request.
      await nextTurn(this.#env.timers);
      line.running = this.#take(line);
      await this.#request(line, line.running);
    }
    line.running = null;
  }

  #take({ waiting }: Line): Call[] {
    const calls: Call[] = [];
    let [bytes, objects, repeating] = [0, 0, 0];
    for (let call = waiting.peek(); call !== undefined; call = waiting.peek()) {
      bytes += call.bytes + 4;
      objects += 1 + call.entry.headers.length;
      if (repeats(call.entry)) repeating++;
      const isFull =
        bytes > this.#settings.messageBytes ||
        objects > MAX_REQUEST_OBJECTS ||
        repeating > MAX_REPEATING_ENTRIES;
      if (isFull && calls.length > 0) break;
      waiting.shift();
      this.#waitingCount--;
      // Its caller has heard of the abort already.
      if (call.signal?.aborted) call.reject(call.signal.reason);
      else calls.push(call);
    }
    return calls;
  }

  /**
   * Settles the calls. All attempts have the same serial, and lose entries at most, so a broker
   * stores only one.
   */
  async #request(line: Line, given: readonly Call[]): Promise<void> {
    const { clock } = this.#env;
    const { signal } = this.#closing;
    const { topic } = line;
    let calls = given;
    let isSent = false;
    /** An attempt without a response may be stored, also after a later one was refused. */
    let isUnsure = false;
    const onUnsure = (): void => {
      isUnsure = true;
    };
    let lastError: VarveError | undefined;
    for (const retry = new Retry(this.#env, { signal }); ; ) {
      const nowMs = clock.monotonicMs();
      calls = failing(calls, (call) =>
        signal.aborted || call.deadlineMs <= nowMs
          ? this.#givenUp(topic, call, isSent, lastError)
          : undefined,
      );
      if (calls.length === 0) break;
      const options = {
        timeoutMs: Math.ceil(calls[0]!.deadlineMs - nowMs),
        attemptTimeoutMs: ATTEMPT_TIMEOUT_MS,
        signal,
      };
      try {
        const known = await this.#prepare(line, calls, lastError !== undefined, options);
        if (!isSent) calls = failing(calls, (call) => this.#place(call, known));
        if (calls.length === 0) break;
        const { producerId, serial } = line;
        const entries = calls.map(({ entry }) => entry);
        const request = {
          topic,
          topicId: known.topicIdBytes,
          producerId,
          serial,
          entries,
        };
        isSent = true;
        const { error, refusals } = await this.#deps.channels.callAny(scheduleMethod, request, {
          ...options,
          onUnsure,
        });
        if (error === undefined && refusals.length === 0) {
          for (const { entry, resolve } of calls) resolve({ topic, id: entry.id });
          break;
        }
        const refused = new Map(refusals.map((each) => [calls[each.index], each.error!]));
        calls = failing(calls, (call) => {
          const refusal = refused.has(call) && refusalOf(topic, call, refused.get(call)!);
          if (!refusal) return undefined;
          return isUnsure && refusal.retriable ? unsure(topic, call, refusal) : refusal;
        });
        if (error === undefined) continue;
        lastError = errorOfMessage(error, topic);
      } catch (error) {
        if (signal.aborted) continue;
        const mayPass =
          VarveError.is(error) && error.retriable && error.code !== 'UNKNOWN_TOPIC_OR_PARTITION';
        if (mayPass) lastError = error;
        else
          calls = failing(calls, (call) => {
            if (!VarveError.is(error) || error.code === 'UNKNOWN_TOPIC_OR_PARTITION') return error;
            if (isSent && error.code === 'CLOSED') return this.#givenUp(topic, call, true, error);
            return isUnsure ? unsure(topic, call, error) : error;
          });
      }
      if (calls.length > 0) await retry.pause().catch(() => {});
    }
    if (isSent) line.serial++;
  }

  /** Gets the topic, and a producer id whose serials are not used up. */
  async #prepare(
    line: Line,
    calls: readonly Call[],
    mayBeStale: boolean,
    options: { readonly timeoutMs: number; readonly signal: AbortSignal },
  ): Promise<TopicMetadata> {
    const { channels, metadata } = this.#deps;
    const partition = calls.reduce((most, { entry }) => Math.max(most, entry.partition ?? 0), 0);
    let known = metadata.topic(line.topic);
    if (known === undefined || mayBeStale || partition >= known.partitions.length)
      known = await metadata.load(line.topic, { ...options, partition });
    if (line.producerId === undefined || line.serial > MAX_SERIAL) {
      line.producerId = (
        await channels.callAny(adminMethods.allocateProducerId, {}, options)
      ).producerId;
      line.serial = 0;
    }
    return known;
  }

  /** Chooses the partition as `send` does, or returns why it cannot. */
  #place(call: Call, topic: TopicMetadata): unknown {
    const { partitioner } = this.#settings;
    const { cancel, key } = call.entry;
    const count = topic.partitions.length;
    let { partition } = call.entry;
    try {
      if (cancel) return undefined;
      partition ??= partitioner?.(topic.name, key ?? null, count);
      if (key !== undefined) partition ??= partitionForKey(key, count);
    } catch (error) {
      return error;
    }
    if (partition !== undefined && partition >= count) return noPartition(topic, partition);
    call.entry = { ...call.entry, partition };
    return undefined;
  }

  #givenUp(topic: string, call: Call, isSent: boolean, cause: VarveError | undefined): VarveError {
    const isClosed = this.#closing.signal.aborted || cause?.code === 'CLOSED';
    if (isClosed && !isSent) return closedError('producer');
    const when = isClosed
      ? 'before the producer was closed'
      : `within ${this.#settings.deliveryTimeoutMs} ms`;
    const why = cause === undefined ? '' : `; the last error was: ${cause.message}`;
    const subject = subjectOf(topic, call);
    if (!isSent)
      return new VarveError('DELIVERY_TIMEOUT', `${subject} was not sent ${when}${why}`, {
        cause,
        retriable: true,
      });
    return new VarveError(
      'OUTCOME_UNKNOWN',
      `${subject} got no answer ${when}, and may be stored${why}`,
      { cause },
    );
  }
}

const subjectOf = (topic: string, { entry }: Call): string =>
  `${entry.cancel ? 'the cancellation of' : 'the scheduled record'} ${JSON.stringify(entry.id)} for ${topic}`;

/** A released broker skips the fields of a rule that it does not know, and refuses its delay. */
const refusalOf = (topic: string, call: Call, error: ErrorMessage): VarveError =>
  repeats(call.entry) &&
  (error.name === 'INVALID_TIMESTAMP' || error.message.includes('delay_ms must be'))
    ? new VarveError(
        'UNSUPPORTED_VERSION',
        `${subjectOf(topic, call)} ${call.entry.repeat!.latestOnly ? 'skips missed ticks' : 'repeats'}, and the broker is too old for that; update all nodes, then run "varve cluster upgrade"`,
      )
    : errorOfMessage(error, subjectOf(topic, call));

const unsure = (topic: string, call: Call, cause: VarveError): VarveError =>
  new VarveError(
    'OUTCOME_UNKNOWN',
    `${subjectOf(topic, call)} got no answer and may be stored; its repeat was refused: ${cause.message}`,
    { cause },
  );

/** Rejects the calls for which there is an error, and returns the others. */
const failing = (calls: readonly Call[], errorOf: (call: Call) => unknown): Call[] =>
  calls.filter((call) => {
    const error = errorOf(call);
    if (error !== undefined) call.reject(error);
    return error === undefined;
  });

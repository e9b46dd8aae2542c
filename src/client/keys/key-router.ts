import type { Timer } from '../../env/ports.ts';
import { KEYS_MOVED } from '../../model/errors.ts';
import { partitionName } from '../../model/ids.ts';
import type { ClientEnv } from '../client-env.ts';
import type { BrokerChannels } from '../cluster/broker-channels.ts';
import type { ClusterMetadata } from '../cluster/cluster-metadata.ts';
import { IDLE_WATCH_MS, REQUEST_WATCH_MS, type Watcher } from '../cluster/fence-watch.ts';
import { SUSPECT_MS } from '../cluster/silence.ts';
import type { Deadline } from '../deadline.ts';
import { errorOfMessage, VarveError } from '../errors.ts';
import { mayHaveStored } from '../producer/produce-reactions.ts';
import { Retry } from '../retry.ts';
import {
  type Attempt,
  type KeyCall,
  type KeyItem,
  type KeyResult,
  KeyStream,
  POLLS,
  READS,
  type StreamKind,
} from './key-stream.ts';

/** A stream that owes responses and brings none for this long is replaced. */
const DEAD_MS = 10_000;
/** An open stream keeps the process alive, so one that nobody uses is closed. */
const IDLE_MS = 2_000;

/** Brings items to the leaders of their partitions, and repeats them until they are answered. */
export class KeyRouter {
  /** Hears how the bytes of writes change that are still on their way, although their calls have ended. */
  onAbandoned: ((growth: number) => void) | undefined;
  readonly #env: ClientEnv;
  readonly #channels: BrokerChannels;
  readonly #metadata: ClusterMetadata;
  readonly #maxMessageBytes: number;
  readonly #requestWatcher = this.#watcherOf(REQUEST_WATCH_MS, (kind) => kind !== POLLS);
  readonly #pollWatcher = this.#watcherOf(IDLE_WATCH_MS, (kind) => kind === POLLS);
  #streams: KeyStream[] = [];

  constructor(
    env: ClientEnv,
    channels: BrokerChannels,
    metadata: ClusterMetadata,
    maxMessageBytes: number,
  ) {
    this.#env = env;
    this.#channels = channels;
    this.#metadata = metadata;
    this.#maxMessageBytes = maxMessageBytes;
  }

  /** Returns a response without an error, or one with VERSION_CONFLICT. */
  async call<Item extends KeyItem, Response extends KeyResult>(
    kind: StreamKind<Item, Response>,
    call: KeyCall<Item>,
    deadline: Deadline,
  ): Promise<Response> {
    const { item } = call;
    for (let retry: Retry | undefined; ;) {
      deadline.check();
      const stream = this.streamFor(kind, item);
      const outcome =
        stream instanceof KeyStream ? await attemptOn(stream, call, deadline) : stream;
      if (!(outcome instanceof VarveError)) {
        deadline.lastError = undefined;
        return outcome as Response;
      }
      retry ??= new Retry(this.#env);
      if (isFinal(outcome, retry) || this.isMisrouted(item, outcome)) throw outcome;
      deadline.lastError = outcome;
      const { over, timer } = this.backOff(retry.next(), item, stream);
      await deadline.race(over).finally(() => timer.cancel());
    }
  }

  close(): void {
    this.#channels.fenceWatch.remove(this.#requestWatcher);
    this.#channels.fenceWatch.remove(this.#pollWatcher);
    for (const stream of this.#streams.splice(0)) stream.abandon('the client is closed');
  }

  /**
   * The pause after a failed attempt. It ends early if the metadata names another leader.
   *
   * @param tried the result of `streamFor`
   */
  backOff(
    ms: number,
    { topic, partition }: KeyItem,
    tried: KeyStream | VarveError,
  ): { readonly over: Promise<void>; readonly timer: Timer } {
    const asked = tried instanceof KeyStream ? tried.nodeId : undefined;
    if (asked === undefined) this.#metadata.rotateBroker();
    const refreshed = this.#metadata.refresh(topic, asked);
    const { promise, resolve } = Promise.withResolvers<void>();
    if (asked !== undefined)
      void refreshed.then(() => this.#hasMoved({ topic, partition }, asked) && resolve());
    return { over: promise, timer: this.#env.timers.after(ms, resolve) };
  }

  /** The stream to the item's leader, or why there is none. */
  streamFor(kind: StreamKind, item: KeyItem): KeyStream | VarveError {
    const known = this.#metadata.topic(item.topic);
    if (known === undefined) return this.#metadata.errorOf(item.topic) ?? noLeader(item);
    if (known.topicId !== item.topicId) return recreated(item.topic);
    const nodeId = known.partitions[item.partition]?.leaderId ?? -1;
    const open = this.#streams.find(
      (one) => one.kind === kind && one.nodeId === nodeId && one.hasCapacity,
    );
    if (open !== undefined) return open;
    const channel = this.#channels.channelOf(nodeId);
    if (channel === undefined) return noLeader(item);
    const name = this.#channels.streamName(nodeId);
    const to = { nodeId, channel, name, maxMessageBytes: this.#maxMessageBytes };
    const stream = new KeyStream(
      kind,
      this.#env,
      to,
      kind === READS || kind === POLLS ? undefined : this.onAbandoned,
    );
    this.#streams.push(stream);
    this.#channels.fenceWatch.add(kind === POLLS ? this.#pollWatcher : this.#requestWatcher);
    return stream;
  }

  #watcherOf(intervalMs: number, covers: (kind: StreamKind) => boolean): Watcher {
    return {
      intervalMs,
      silent: () => this.#inspect(intervalMs, covers),
      onFenced: (nodeId) => void this.#leave(nodeId),
    };
  }

  /**
   * Closes the streams that are idle or dead. Returns the silent brokers, or undefined if no stream
   * is left.
   */
  #inspect(intervalMs: number, covers: (kind: StreamKind) => boolean): number[] | undefined {
    const nowMs = this.#env.clock.monotonicMs();
    const silent = new Set<number>();
    for (const stream of this.#streams) {
      if (!covers(stream.kind)) continue;
      const isIdle = !stream.awaits(() => true);
      const limitMs = isIdle ? IDLE_MS : stream.kind.waitMs + DEAD_MS;
      stream.silence.tick(intervalMs, nowMs, limitMs);
      if (stream.silence.exceeds(limitMs)) stream.abandon(`no answer within ${limitMs} ms`);
      else if (stream.awaits(({ sinceMs }) => nowMs - sinceMs >= SUSPECT_MS))
        silent.add(stream.nodeId);
    }
    this.#streams = this.#streams.filter(({ isClosed }) => !isClosed);
    return this.#streams.some(({ kind }) => covers(kind)) ? [...silent] : undefined;
  }

  /**
   * Stops waiting for a fenced broker once another one leads. Until then its response may still
   * come.
   */
  async #leave(nodeId: number): Promise<void> {
    const streams = this.#streams.filter((stream) => stream.nodeId === nodeId);
    const topics = new Set(
      streams.flatMap((stream) => [...stream.awaited()]).map(({ call }) => call.item.topic),
    );
    await Promise.all([...topics].map((topic) => this.#metadata.refresh(topic, nodeId)));
    for (const stream of streams) {
      if (stream.awaits(({ call }) => this.#hasMoved(call.item, nodeId)))
        stream.abandon('the broker is out of service');
    }
  }

  /** Whether a leader has refused the item because its topic has got more partitions. */
  isMisrouted({ topic, partitionCount }: KeyItem, { reason }: VarveError): boolean {
    if (!partitionCount || reason !== KEYS_MOVED.reason) return false;
    return partitionCount < (this.#metadata.topic(topic)?.partitions.length ?? 0);
  }

  #hasMoved({ topic, partition }: Pick<KeyItem, 'topic' | 'partition'>, from: number): boolean {
    const leaderId = this.#metadata.topic(topic)?.partitions[partition]?.leaderId ?? -1;
    return leaderId >= 0 && leaderId !== from;
  }
}

async function attemptOn(
  stream: KeyStream,
  call: KeyCall,
  deadline: Deadline,
): Promise<KeyResult | VarveError> {
  const attempt = stream.send(call);
  const watch = deadline.watch(() => stream.withdraw(attempt));
  const outcome = await attempt.outcome;
  deadline.unwatch(watch);
  if (outcome !== undefined) return resultOf(attempt, outcome);
  call.isInDoubt ||= attempt.isSent;
  throw deadline.reason;
}

/** The response or the error of an attempt. Notes in its call whether it may have been carried out. */
export function resultOf(
  { call, isSent }: Attempt,
  outcome: KeyResult | VarveError,
): KeyResult | VarveError {
  if (outcome instanceof VarveError) {
    call.isInDoubt ||= isSent;
    return outcome;
  }
  const { error } = outcome;
  if (error === undefined || error.name === 'VERSION_CONFLICT') return outcome;
  call.isInDoubt ||= error.name !== 'KEY_INDEX_LOADING' && mayHaveStored(error);
  return errorOfMessage(error, partitionName(call.item));
}

/** Whether another attempt is of no use. */
export const isFinal = (error: VarveError, retry: Retry): boolean =>
  retry.staysUnknown(isGone(error)) || !(error.retriable || isGone(error));

const isGone = ({ code }: VarveError): boolean =>
  code === 'UNKNOWN_TOPIC_OR_PARTITION' || code === 'INCONSISTENT_TOPIC_ID';

const noLeader = (item: KeyItem): VarveError =>
  new VarveError('LEADER_NOT_AVAILABLE', `${partitionName(item)} has no leader`, {
    retriable: true,
  });

const recreated = (topic: string): VarveError =>
  new VarveError(
    'INCONSISTENT_TOPIC_ID',
    `topic ${topic} was deleted and created again, so its old versions mean nothing; open it again with \`client.eventStore\` or \`client.table\``,
  );

import type { Timer } from '../../base/env/ports.ts';
import { KEYS_MOVED } from '../../base/model/errors.ts';
import { partitionName } from '../../base/model/ids.ts';
import type { ClientEnv } from '../client-env.ts';
import { BrokerStreams, type ClusterDeps } from '../cluster/broker-streams.ts';
import type { ClusterMetadata } from '../cluster/cluster-metadata.ts';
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

/** Brings items to the leaders of their partitions, and repeats them until they are answered. */
export class KeyRouter {
  /** Hears how the bytes of writes change that are still on their way, although their calls have ended. */
  onAbandoned: ((growth: number) => void) | undefined;
  readonly #env: ClientEnv;
  readonly #metadata: ClusterMetadata;
  readonly #maxMessageBytes: number;
  readonly #streams: BrokerStreams<KeyStream>;

  constructor(env: ClientEnv, deps: ClusterDeps, maxMessageBytes: number) {
    this.#env = env;
    this.#streams = new BrokerStreams(env.clock, deps);
    this.#metadata = deps.metadata;
    this.#maxMessageBytes = maxMessageBytes;
  }

  /**
   * Returns a response without an error, or one with VERSION_CONFLICT.
   *
   * @param isOnce makes every error final
   */
  async call<Item extends KeyItem, Response extends KeyResult>(
    kind: StreamKind<Item, Response>,
    call: KeyCall<Item>,
    deadline: Deadline,
    isOnce = false,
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
      if (isOnce || isFinal(outcome, retry) || this.isMisrouted(item, outcome)) throw outcome;
      deadline.lastError = outcome;
      const { over, timer } = this.backOff(retry.next(), item, stream);
      await deadline.race(over).finally(() => timer.cancel());
    }
  }

  close(): void {
    for (const stream of this.#streams.release()) stream.abandon('the client is closed');
  }

  /**
   * The pause after a failed attempt. It ends early if the metadata names another leader.
   *
   * @param tried the result of `streamFor`
   */
  backOff(
    ms: number,
    item: KeyItem,
    tried: KeyStream | VarveError,
  ): { readonly over: Promise<void>; readonly timer: Timer } {
    const asked = tried instanceof KeyStream ? tried.nodeId : undefined;
    if (asked === undefined) this.#metadata.rotateBroker();
    const refreshed = this.#metadata.refresh(item.topic, asked);
    const { promise, resolve } = Promise.withResolvers<void>();
    if (asked !== undefined)
      void refreshed.then(() => this.#metadata.hasMoved(item, asked) && resolve());
    return { over: promise, timer: this.#env.timers.after(ms, resolve) };
  }

  /** The stream to the item's leader, or why there is none. */
  streamFor(kind: StreamKind, item: KeyItem): KeyStream | VarveError {
    const known = this.#metadata.topic(item.topic);
    if (known === undefined) return this.#metadata.errorOf(item.topic) ?? noLeader(item);
    if (known.topicId !== item.topicId) return recreated(item.topic);
    const { leaderId } = this.#metadata.leaderOf(item);
    const open = this.#streams.all.find(
      (one) => one.kind === kind && one.nodeId === leaderId && one.hasCapacity,
    );
    if (open !== undefined) return open;
    const onAbandoned = kind === READS || kind === POLLS ? undefined : this.onAbandoned;
    const stream = this.#streams.open(
      leaderId,
      (link) => new KeyStream(link, kind, this.#env, this.#maxMessageBytes, onAbandoned),
    );
    return stream instanceof KeyStream ? stream : noLeader(item);
  }

  /** Whether a leader has refused the item because its topic has got more partitions. */
  isMisrouted({ topic, partitionCount }: KeyItem, { reason }: VarveError): boolean {
    if (!partitionCount || reason !== KEYS_MOVED.reason) return false;
    return partitionCount < (this.#metadata.topic(topic)?.partitions.length ?? 0);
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

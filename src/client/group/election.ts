import { murmur2 } from '../../base/codec/murmur2.ts';
import { orAbort } from '../../base/env/abortable.ts';
import type { Timer } from '../../base/env/ports.ts';
import type { AssignedPartition, OffsetCommit } from '../../base/rpc/generated/varve/v1/group.ts';
import type { Admin } from '../api/admin.ts';
import type { ClientEnv } from '../client-env.ts';
import { GroupSession, type GroupSessionDeps } from './group-session.ts';

export interface ElectionSettings {
  readonly group: string;
  readonly topic: string;
  /** The version of the member's code. */
  readonly version: number | string | undefined;
  /** Begins the member's id. Its client id cannot name it, as instances compare theirs. */
  readonly name?: string | undefined;
  readonly sessionTimeoutMs: number;
  readonly requestTimeoutMs: number;
}

type Deps = GroupSessionDeps & { readonly admin: Admin };

const TOPIC_CHECK_MS = 10_000;
/** After this long the coordinator is left to end the session by itself. */
const LEAVE_MS = 500;

/** A group's description hides the partitions of a topic on which the caller has no right. */
const clientIdFor = (topic: string): string => `varve-projection-${topic}`;

/** A version may be any text, so the id has its hash. No name of a topic has an `@`. */
const clientIdOf = ({ topic, version }: ElectionSettings): string =>
  version === undefined
    ? clientIdFor(topic)
    : `${clientIdFor(topic)}@${(murmur2(Buffer.from(JSON.stringify(version))) >>> 0).toString(16)}`;

/**
 * Elects one member of a group: the one that has partition 0 of the topic. Members read nothing
 * through the group.
 *
 * A member that is frozen or cut off learns late that its term is over, so two may act at a time.
 * The caller must fence their work.
 */
export class Election {
  readonly #settings: ElectionSettings;
  readonly #env: ClientEnv;
  readonly #deps: Deps;
  #session: GroupSession;
  #term: AbortController | undefined;
  #change = Promise.withResolvers<void>();
  #failure: { readonly error: unknown } | undefined;
  #left: Promise<void> | undefined;
  #topicCheck: Timer | undefined;

  constructor(settings: ElectionSettings, env: ClientEnv, deps: Deps) {
    this.#settings = settings;
    this.#env = env;
    this.#deps = deps;
    this.#session = this.#join();
    this.#checkTopicLater(false);
  }

  /** Waits until this member is elected. The signal that it returns aborts at the term's end. */
  async elected(signal: AbortSignal): Promise<AbortSignal> {
    for (;;) {
      signal.throwIfAborted();
      if (this.#failure !== undefined) throw this.#failure.error;
      if (this.#term !== undefined) return this.#term.signal;
      await orAbort(this.#change.promise, signal);
    }
  }

  /** Resolves when the coordinator has answered. A term that was over at the call has ended then. */
  confirm(): Promise<void> {
    return this.#session.commit([]);
  }

  /** Sets the group's offsets if this member is elected. It may fail without notice. */
  report(offsets: readonly OffsetCommit[]): void {
    if (this.#term !== undefined) this.#session.report(offsets);
  }

  /** Whether a member of the group subscribes to this topic. */
  async hasMemberFor(topic: string): Promise<boolean> {
    const { members } = await this.#deps.admin.describeGroup(this.#settings.group);
    return members.some(({ clientId }) => clientId.split('@')[0] === clientIdFor(topic));
  }

  /** Whether the group has other members, and all have the topic and the version of this one. */
  async hasOnlyEquals(): Promise<boolean> {
    const { members } = await this.#deps.admin.describeGroup(this.#settings.group);
    const own = clientIdOf(this.#settings);
    return members.length > 1 && members.every(({ clientId }) => clientId === own);
  }

  /** Another member is elected at once. */
  leave(): Promise<void> {
    this.#left ??= this.#leave();
    return this.#left;
  }

  async #leave(): Promise<void> {
    this.#setElected(false);
    this.#topicCheck?.cancel();
    const timer = this.#env.timers.after(LEAVE_MS, () => this.#session.abort());
    await this.#session.leave();
    timer.cancel();
  }

  /** A group elects nobody while its topic is deleted, and does not say so. */
  #checkTopicLater(wasMissing: boolean): void {
    this.#topicCheck = this.#env.timers.after(TOPIC_CHECK_MS, async () => {
      const { admin, logger } = this.#deps;
      const err =
        this.#term === undefined &&
        (await admin.describeTopic(this.#settings.topic).catch((error: unknown) => error));
      if (this.#left !== undefined) return;
      const isMissing = Object(err).code === 'UNKNOWN_TOPIC_OR_PARTITION';
      if (isMissing && !wasMissing)
        logger.warn({ err }, 'all instances stand by while their topic is missing');
      this.#checkTopicLater(isMissing);
    });
  }

  #join(): GroupSession {
    const { topic, version, ...settings } = this.#settings;
    const membership = {
      ...settings,
      topics: [topic],
      topicPattern: '',
      // A projection rebuilds from the copy of its store, so it need not finish the source.
      fromEarliest: true,
      instanceId: '',
      clientId: clientIdOf(this.#settings),
      rack: '',
      rebalanceTimeoutMs: settings.sessionTimeoutMs,
    };
    return new GroupSession(membership, this.#env, this.#deps, {
      onAssigned: (partitions) => this.#assigned(partitions),
      onExpelled: () => {
        this.#setElected(false);
        if (this.#left === undefined) this.#session = this.#join();
      },
      onFailed: (error) => {
        this.#failure = { error };
        this.#setElected(false);
      },
    });
  }

  #assigned(partitions: readonly AssignedPartition[]): void {
    if (this.#left !== undefined) return;
    this.#setElected(partitions.some(({ partition }) => partition === 0));
    this.#session.owns(partitions.map(({ topicId, partition }) => ({ topicId, partition })));
  }

  #setElected(isElected: boolean): void {
    if (!isElected) this.#term?.abort();
    this.#term = isElected ? (this.#term ?? new AbortController()) : undefined;
    this.#change.resolve();
    this.#change = Promise.withResolvers();
  }
}

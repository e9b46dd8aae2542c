import type {
  JoinAnswer,
  JoinedMember,
  JoinRequest,
  MemberProtocol,
  SyncAnswer,
} from './classic-messages.ts';
import type { StoredMember } from './group-records.ts';

/** Answers a member. Called once. */
export type Reply<Answer> = (answer: Answer) => void;

/** A member that has not been heard of since it asked for the first time. Its connection may be gone. */
const NEW_MEMBER_MS = 300_000;
const NOTHING = new Uint8Array(0);

/** The details that a member sends about itself. */
type MemberFacts = Pick<
  JoinRequest,
  'instanceId' | 'clientId' | 'clientHost' | 'rebalanceTimeoutMs' | 'sessionTimeoutMs' | 'protocols'
>;

/** A member of a classic group. */
export class ClassicMember {
  readonly memberId: string;
  readonly instanceId: string | null;
  clientId: string;
  clientHost: string;
  rebalanceTimeoutMs: number;
  sessionTimeoutMs: number;
  protocols: readonly MemberProtocol[];
  assignment: Uint8Array = NOTHING;
  /** Without a word from it until then, the member is out of the group. */
  deadlineMs: number = Number.POSITIVE_INFINITY;
  /** It has got, or waits for, what the leader assigns in this generation. */
  hasSynced = false;
  #join: Reply<JoinAnswer> | null = null;
  #sync: Reply<SyncAnswer> | null = null;
  /** It has never been told that it is a member. */
  #isNew = true;

  constructor(memberId: string, told: MemberFacts) {
    this.memberId = memberId;
    this.instanceId = told.instanceId;
    this.clientId = told.clientId;
    this.clientHost = told.clientHost;
    this.rebalanceTimeoutMs = told.rebalanceTimeoutMs;
    this.sessionTimeoutMs = told.sessionTimeoutMs;
    this.protocols = told.protocols;
  }

  /** A member that the log knows. It has a new session. */
  static stored(member: StoredMember, protocol: string | null, nowMs: number): ClassicMember {
    const restored = new ClassicMember(member.memberId, {
      ...member,
      protocols: [{ name: protocol ?? '', metadata: member.subscription }],
    });
    restored.assignment = member.assignment;
    restored.hasSynced = true;
    restored.#isNew = false;
    restored.heardAt(nowMs);
    return restored;
  }

  get isJoining(): boolean {
    return this.#join !== null;
  }

  /** The member is there: its session begins anew. */
  heardAt(nowMs: number): void {
    if (this.#join === null && this.#sync === null) this.deadlineMs = nowMs + this.sessionTimeoutMs;
  }

  update(request: MemberFacts): void {
    this.clientId = request.clientId;
    this.clientHost = request.clientHost;
    this.rebalanceTimeoutMs = request.rebalanceTimeoutMs;
    this.sessionTimeoutMs = request.sessionTimeoutMs;
    this.protocols = request.protocols;
  }

  /** Whether the member says the same as before. */
  saysAgain({ protocols }: JoinRequest): boolean {
    return (
      protocols.length === this.protocols.length &&
      protocols.every(({ name, metadata }, at) => {
        const known = this.protocols[at]!;
        return known.name === name && Buffer.compare(known.metadata, metadata) === 0;
      })
    );
  }

  metadataFor(protocol: string | null): Uint8Array {
    return this.protocols.find(({ name }) => name === protocol)?.metadata ?? NOTHING;
  }

  joined(protocol: string | null): JoinedMember {
    const { memberId, instanceId } = this;
    return { memberId, instanceId, metadata: this.metadataFor(protocol) };
  }

  stored(protocol: string | null): StoredMember {
    return {
      memberId: this.memberId,
      instanceId: this.instanceId,
      clientId: this.clientId,
      clientHost: this.clientHost,
      rebalanceTimeoutMs: this.rebalanceTimeoutMs,
      sessionTimeoutMs: this.sessionTimeoutMs,
      subscription: this.metadataFor(protocol),
      assignment: this.assignment,
    };
  }

  /** The member waits until the next generation begins. Returns who has waited in its place. */
  awaitJoin(reply: Reply<JoinAnswer>, nowMs: number): Reply<JoinAnswer> | null {
    const before = this.#join;
    this.#join = reply;
    this.deadlineMs = this.#isNew ? nowMs + NEW_MEMBER_MS : Number.POSITIVE_INFINITY;
    return before;
  }

  answerJoin(answer: JoinAnswer, nowMs: number): void {
    const reply = this.#join;
    if (reply === null) return;
    this.#join = null;
    this.#isNew = false;
    this.heardAt(nowMs);
    reply(answer);
  }

  /** The member waits for its assignment. Returns who has waited in its place. */
  awaitSync(reply: Reply<SyncAnswer>): Reply<SyncAnswer> | null {
    const before = this.#sync;
    this.#sync = reply;
    this.deadlineMs = Number.POSITIVE_INFINITY;
    return before;
  }

  answerSync(answer: SyncAnswer, nowMs: number): void {
    const reply = this.#sync;
    if (reply === null) return;
    this.#sync = null;
    this.heardAt(nowMs);
    reply(answer);
  }
}

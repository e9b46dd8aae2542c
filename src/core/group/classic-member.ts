import type {
  JoinedMember,
  JoinGroupResult,
  JoinRequest,
  MemberProtocol,
  SyncGroupResult,
} from './classic-messages.ts';
import type { StoredMember } from './group-records.ts';

/** Answers a member. Called once. */
export type Reply<Response> = (response: Response) => void;

/** The timeout of a new member that still waits for its first join. Its connection may be gone. */
const NEW_MEMBER_MS = 300_000;
const NOTHING = new Uint8Array(0);

/** The details that a member sends about itself. */
type MemberFacts = Pick<
  JoinRequest,
  'instanceId' | 'clientId' | 'clientHost' | 'rebalanceTimeoutMs' | 'sessionTimeoutMs' | 'protocols'
>;

/** The coordinator's state of one member of a group that uses Kafka's classic protocol. */
export class ClassicMember {
  readonly memberId: string;
  readonly instanceId: string | null;
  clientId: string;
  clientHost: string;
  rebalanceTimeoutMs: number;
  sessionTimeoutMs: number;
  protocols: readonly MemberProtocol[];
  assignment: Uint8Array = NOTHING;
  /** The member's session expires then, unless it is heard from. */
  deadlineMs: number = Number.POSITIVE_INFINITY;
  /** The member has received, or waits for, its assignment in this generation. */
  hasSynced = false;
  #join: Reply<JoinGroupResult> | null = null;
  #sync: Reply<SyncGroupResult> | null = null;
  /** The member has never received a successful join response. */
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

  /** Restores a member from the log, with a new session. */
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

  /** Restarts the member's session timeout. */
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

  /** Whether the request has the same protocols and metadata as before. */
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

  /** Waits for the next generation. Returns the earlier request's reply that this one replaces. */
  awaitJoin(reply: Reply<JoinGroupResult>, nowMs: number): Reply<JoinGroupResult> | null {
    const before = this.#join;
    this.#join = reply;
    this.deadlineMs = this.#isNew ? nowMs + NEW_MEMBER_MS : Number.POSITIVE_INFINITY;
    return before;
  }

  respondToJoin(response: JoinGroupResult, nowMs: number): void {
    const reply = this.#join;
    if (reply === null) return;
    this.#join = null;
    this.#isNew = false;
    this.heardAt(nowMs);
    reply(response);
  }

  /** Waits for the assignment. Returns the earlier request's reply that this one replaces. */
  awaitSync(reply: Reply<SyncGroupResult>): Reply<SyncGroupResult> | null {
    const before = this.#sync;
    this.#sync = reply;
    this.deadlineMs = Number.POSITIVE_INFINITY;
    return before;
  }

  respondToSync(response: SyncGroupResult, nowMs: number): void {
    const reply = this.#sync;
    if (reply === null) return;
    this.#sync = null;
    this.heardAt(nowMs);
    reply(response);
  }
}

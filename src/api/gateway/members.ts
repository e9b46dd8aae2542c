import { ApiError, Errors } from '../../base/model/errors.ts';
import { nameList } from '../../base/model/name-list.ts';
import { RecentMap } from '../../base/model/recent-map.ts';
import type {
  ConsumeResponse,
  TakeRequest,
} from '../../base/rpc/generated/varve/records/v1/records.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import { bound, type Call, type GatewayNode, MAX_WAIT_MS, type ReadCall } from './call.ts';
import { Member, type MemberRequest, Moved, type Response, type Source } from './member.ts';
import { type EncodedCall, PendingLeaves } from './pending-leaves.ts';
import type { Sessions } from './sessions.ts';
import { invalid } from './statuses.ts';
import { hashOf, LEASE_MS, type MemberCursor, memberCursor, randomNumber } from './tokens.ts';
import { loggerInto } from './warnings.ts';

/** A group with its topics, or a queue. */
export interface Subject {
  /** For messages: `group billing`. */
  readonly name: string;
  readonly topics: readonly string[];
  readonly usualLimit: number;
  /** What `usualLimit` grows to for a quick caller. */
  readonly grownLimit: number;
  readonly maxLimit: number;
  readonly minWaitMs: number;
  /** A member keeps its share from the others, also while it has no records in hand. */
  readonly isExclusive: boolean;
  /** @param onRecords is called when records arrive, also between calls */
  open(logger: Logger, onRecords: () => void): Source;
  /** Finishes or extends the records of `Source.locks`. False if some may come again. */
  settle?(locks: readonly number[], request: MemberRequest): Promise<boolean>;
  /** The caller's request, as one that leaves with this cursor. */
  leaveWith(cursor: string): EncodedCall;
}

type Request = Omit<TakeRequest, 'queue'>;

interface Entry {
  readonly id: number;
  readonly member: Member;
  /** The user and the subject in full. A cursor has only their checksums. */
  readonly owner: string;
  readonly warnings: string[];
}

interface Opening {
  readonly owner: string;
  readonly isLost: boolean;
  /** Stands for the cursor whose member is gone. */
  readonly former: string | undefined;
}

const USUAL_WAIT_MS = 5_000;
const MAX_FORMER = 20_000;
const GONE =
  'the lease has run out, a right has changed, or a node has stopped, failed or was short of memory, so the last records may come again; if they took long, raise lease_ms or lower limit';
const STOPPING =
  'the node of this cursor is stopping, and the lease ends with it (gateway.drain.ms); finish the records now, or they come again';

/** The members and workers that this node runs for callers of `Consume` and `Take`. */
export class Members {
  readonly #sessions: Sessions;
  /** By id, and by the cursor of the member that it succeeds, so that a repeat finds it. */
  readonly #entries = new Map<number | string, Entry>();
  /** Also those that still store their last outcomes. */
  readonly #unclosed = new Set<Member>();
  /** `Member.closed` of those that have ended, so that `leave` can be repeated. */
  readonly #former = new RecentMap<number, Promise<number | undefined>>(MAX_FORMER);
  readonly #leaves: PendingLeaves;
  #isDraining = false;

  constructor(node: GatewayNode, sessions: Sessions) {
    this.#leaves = new PendingLeaves(node);
    this.#sessions = sessions;
  }

  async serve(
    call: ReadCall,
    subject: Subject,
    given: Request,
    cursor: MemberCursor | undefined,
  ): Promise<ConsumeResponse> {
    const { node, caller } = call;
    const names = [subject.name, ...subject.topics];
    const owner = JSON.stringify([caller.principal, names]);
    const fields = { user: hashOf(caller.principal), subject: hashOf(...names) };
    const known = cursor && this.#entries.get(cursor.member);
    if (cursor && cursor.subject !== fields.subject)
      throw invalid(
        'the cursor is of another group, queue or list of topics; keep them in each request, or begin without a cursor',
      );
    if (cursor && (cursor.user !== fields.user || (known?.owner ?? owner) !== owner))
      throw new ApiError(
        Errors.GROUP_AUTHORIZATION_FAILED,
        `the cursor was given to another user than ${caller.principal}`,
      );
    const leaseMs = given.leaseMs || known?.member.leaseMs || cursor?.leaseMs || LEASE_MS.usual;
    const request = checked({ ...given, leaseMs }, subject, known ? cursor.serial : 0);
    if (given.leave || given.extend) {
      const isKept = known
        ? await this.#extendOrLeave(known, request, call, cursor)
        : await this.#takeOver(call, subject, request, cursor);
      if (!isKept) throw new ApiError(Errors.UNKNOWN_MEMBER_ID, GONE);
      return {
        records: [],
        cursor: given.leave ? '' : given.cursor,
        warnings: known?.warnings.splice(0) ?? [],
      };
    }
    const isLost = known === undefined && !(await this.#takeOver(call, subject, request, cursor));
    // A repeat comes to this node only if the cursor names it.
    const former =
      cursor?.node === node.nodeId ? `${owner} ${cursor.member} ${cursor.serial}` : undefined;
    const found = known ?? (former === undefined ? undefined : this.#entries.get(former));
    const entry = found ?? this.#open(call, subject, { owner, isLost, former });
    const isUnnamed = found === undefined && former === undefined;
    const {
      records,
      serial,
      locks,
      nodeId = node.nodeId,
    } = await this.#poll(
      entry,
      isUnnamed,
      { ...request, onlyJoins: isUnnamed && subject.isExclusive },
      call,
    );
    const next = memberCursor.write(
      { ...fields, node: nodeId, member: entry.id, serial, leaseMs },
      locks,
    );
    const missing = records.length > 0 ? [] : subject.topics.filter((name) => !node.topic(name));
    if (missing.length > 0)
      entry.warnings.push(`the member waits for deleted topics: ${nameList(missing)}`);
    return { records, cursor: next, warnings: entry.warnings.splice(0) };
  }

  async #poll(
    { member }: Entry,
    isUnnamed: boolean,
    request: MemberRequest,
    call: ReadCall,
  ): Promise<Response> {
    try {
      return await member.serve(request, call);
    } catch (error) {
      // No cursor leads to this member.
      if (isUnnamed) member.end(error);
      // Serial 0 tells the next node that nothing was lost.
      if (error instanceof Moved && (await member.closed) === request.serial)
        return { records: [], serial: 0, nodeId: error.nodeId };
      throw error;
    }
  }

  /** Lets the callers finish the records that they have, until the signal aborts. */
  async close(signal: AbortSignal): Promise<void> {
    this.#isDraining = true;
    const members = [...this.#unclosed];
    signal.addEventListener('abort', () => {
      for (const member of members) member.abort();
    });
    for (const member of members) member.drain();
    await Promise.all(members.map(({ closed }) => closed));
    this.#leaves.close();
  }

  async #extendOrLeave(
    { member, warnings }: Entry,
    request: MemberRequest,
    call: ReadCall,
    cursor: MemberCursor,
  ): Promise<boolean> {
    await member.serve(request, call);
    if (request.leave) return await this.#isFinished(cursor);
    if (this.#isDraining && cursor.offsets.length === 0) warnings.push(STOPPING);
    return true;
  }

  /** Stands in for a member that has ended, or is out of reach. False if records may come again. */
  async #takeOver(
    call: Call,
    subject: Subject,
    request: MemberRequest,
    cursor: MemberCursor | undefined,
  ): Promise<boolean> {
    if (cursor === undefined) return true;
    const isKept =
      (await this.#isFinished(cursor)) ||
      (cursor.offsets.length > 0 && (await subject.settle?.(cursor.offsets, request)) === true);
    if (cursor.node === call.node.nodeId || (request.extend && isKept)) return isKept;
    // `extend` finishes nothing, and neither does the cursor before. The member refuses that one
    // only if it has nothing unfinished.
    const serials = request.extend ? [cursor.serial - 1, cursor.serial] : [cursor.serial];
    const calls = serials.map((serial) =>
      subject.leaveWith(memberCursor.write({ ...cursor, serial })),
    );
    this.#leaves.set(call.caller, cursor, calls);
    return isKept;
  }

  /** Whether a member that has ended has stored the cursor's records as finished. */
  async #isFinished({ member, serial }: MemberCursor): Promise<boolean> {
    return serial <= ((await this.#former.get(member)) ?? 0);
  }

  #open(call: Call, { name, open }: Subject, { owner, isLost, former }: Opening): Entry {
    const id = randomNumber(call.node.env.random);
    const keys = former === undefined ? [id] : [id, former];
    const warnings = isLost ? [GONE] : [];
    const onEnd = (): void => {
      for (const key of keys) this.#entries.delete(key);
      this.#former.set(id, member.closed);
      this.#sessions.delete(member);
    };
    const onResize = (): void => this.#sessions.resize(member);
    const onCalled = (): void => this.#sessions.touch(member);
    const options = { name, startsSlowly: isLost, onResize, onCalled, onEnd };
    if (this.#isDraining) throw new ApiError(Errors.BROKER_STOPPING);
    const member = this.#sessions.add(
      call.caller.principal,
      () => new Member(call, open(loggerInto(warnings), onResize), options),
    );
    const entry = { id, member, owner, warnings };
    for (const key of keys) this.#entries.set(key, entry);
    this.#unclosed.add(member);
    void member.closed.then(() => this.#unclosed.delete(member));
    return entry;
  }
}

function checked(request: Request, subject: Subject, serial: number): MemberRequest {
  const { cursor, failed, leaseMs, extend, leave } = request;
  if (leaseMs < LEASE_MS.min || leaseMs > LEASE_MS.max)
    throw invalid(
      `lease_ms is ${leaseMs}; give ${LEASE_MS.min} to ${LEASE_MS.max}, and extend the lease for longer work`,
    );
  if (extend && (leave || failed.length > 0))
    throw invalid('extend finishes nothing, so it goes with neither leave nor failed');
  if (cursor === '' && (extend || failed.length > 0))
    throw invalid(`${extend ? 'extend' : 'failed'} needs the cursor of the last answer`);
  const limit = bound('limit', request.limit, subject.usualLimit, subject.maxLimit);
  const grownLimit = request.limit === 0 ? subject.grownLimit : limit;
  const askedMs = bound('wait_ms', request.waitMs, USUAL_WAIT_MS, MAX_WAIT_MS);
  const waitMs = Math.max(askedMs, subject.minWaitMs);
  return { serial, failed, limit, grownLimit, waitMs, leaseMs, extend, leave, onlyJoins: false };
}

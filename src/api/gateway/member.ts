import type { Timer } from '../../base/env/ports.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import type { FailedJob, Record } from '../../base/rpc/generated/varve/records/v1/records.ts';
import { type Call, type GatewayNode, type ReadCall, TIMEOUT_MS } from './call.ts';
import { LongPolls } from './long-polls.ts';
import type { NeedsPermit, ResponsePermit } from './response-permit.ts';
import type { Session } from './sessions.ts';
import { invalid } from './statuses.ts';

/** A member of a group or a worker of a queue. It has one response in hand at a time. */
export interface Source {
  /** The memory of its last response, and of the records that did not fit into it. */
  readonly heldBytes: number;
  /** False until it is fixed where the source begins. No response leaves before. */
  readonly isPlaced: boolean;
  /** Records were evicted, and the next call is to wait for them. */
  readonly isRefetching: boolean;
  /** Some of the unfinished records may have gone to others. */
  readonly hasLost: boolean;
  /** With these, any node can finish the unfinished records. Empty if only this source can. */
  readonly locks: readonly number[];
  /** Has the leaders keep the records of `locks` for the caller, also after `close`. */
  reserve?(leaseMs: number): void;
  /** The records that are at hand. Without any, the source tries to get `limit` until `rest`. */
  take(limit: number, permit: ResponsePermit): Record[] | NeedsPermit;
  /** Resolves when `take` may have records. */
  changed(): Promise<unknown>;
  /** No call waits any more. */
  rest(): void;
  /** Finishes the last records of `take`. If it throws, it has changed nothing. */
  finish(failed: readonly FailedJob[]): void;
  /** The last records of `take` come again, and that counts as no attempt. */
  giveBack(): void;
  /** Frees `heldBytes`. The unfinished records stay those of the caller. */
  drop(): void;
  /**
   * Leaves. Rejects if it is not sure that the finished records are stored as finished.
   *
   * @param why what has become of the caller with its unfinished records
   */
  close(why: Ending): Promise<void>;
}

export type Ending = 'left' | 'vanished' | 'dismissed';

/** A request of `Consume` or `Take`, checked and with its defaults. */
export interface MemberRequest {
  /** That of its cursor. */
  readonly serial: number;
  readonly failed: readonly FailedJob[];
  readonly limit: number;
  /** What `limit` may grow to while the caller is quick. */
  readonly grownLimit: number;
  readonly waitMs: number;
  readonly leaseMs: number;
  readonly extend: boolean;
  readonly leave: boolean;
  /**
   * No repeat could find the member if its response were lost. So that response has only the cursor.
   */
  readonly onlyJoins: boolean;
}

export interface MemberOptions {
  /** For messages: `group billing`. */
  readonly name: string;
  /** The caller's last member is gone, perhaps because it took more than it could finish in time. */
  readonly startsSlowly: boolean;
  /** `recordBytes` may have changed, or its records may be evicted now. */
  readonly onResize: () => void;
  /** A call has ended. This implies `onResize`. */
  readonly onCalled: () => void;
  readonly onEnd: () => void;
}

export interface Response {
  readonly records: readonly Record[];
  /** For its cursor. */
  readonly serial: number;
  readonly locks?: readonly number[];
  /** Set if the caller is to go on at another node. */
  readonly nodeId?: number | undefined;
}

/** For a caller that has hung up while it waited, or may lack the cursor. It has no records to lose. */
const DOUBTFUL_LEASE_MS = 2_000;
/** With a permit or after an eviction, a call waits so long for its records, whatever its `wait_ms`. */
const DUE_MS = 2_000;

/**
 * A default limit grows only as far as the caller has finished records in this part of its lease.
 * The rest is the margin for a caller that turns slow.
 */
const GROWN_LEASE_SHARE = 1 / 120;

const LOST =
  'records of the last answer may have gone to others, as a leader or a right has changed';

/** Ends a member that has nothing unfinished. Its caller goes on at this node, or else at any. */
export class Moved extends ApiError {
  readonly nodeId: number | undefined;

  constructor(nodeId?: number) {
    super(nodeId === undefined ? Errors.BROKER_STOPPING : Errors.STALE_METADATA);
    this.nodeId = nodeId;
  }
}

/**
 * The session of a caller of `Consume` or `Take`. It numbers the responses, so that the next call
 * acknowledges the last one, and a retry gets it again. It ends if no call comes within its lease.
 */
export class Member implements Session {
  readonly principal: string;
  readonly partitionBytes = 0;
  readonly #node: GatewayNode;
  readonly #source: Source;
  readonly #options: MemberOptions;
  readonly #polls: LongPolls;
  readonly #closed = Promise.withResolvers<number | undefined>();
  /** Aborts when the calls that wait for a permit no longer need one. */
  #queueing = new AbortController();
  #serial = 0;
  /** The serial of the last response that the caller has finished. */
  #finished = 0;
  /** The number of records of response `#serial`, until they are finished. */
  #unfinished = 0;
  /** Those records, for a repeat. Empty if the node has dropped them. */
  #kept: readonly Record[] = [];
  #answeredMs = 0;
  /**
   * The most records of a response. It doubles while the caller finishes them well within its
   * lease.
   */
  #window: number;
  /** The number of records that the caller's pace would allow. It at most doubles at a time. */
  #pacedLimit = 0;
  #leaseMs = 0;
  #leaseEndMs = 0;
  #lease: Timer | undefined;
  #calls = 0;
  /** Those of the calls that wait for a permit. */
  #queuedCalls = 0;
  #isDraining = false;
  #ended: { readonly reason: unknown } | undefined;

  constructor({ node, caller, client }: Call, source: Source, options: MemberOptions) {
    this.principal = caller.principal;
    this.#node = node;
    this.#source = source;
    this.#options = options;
    this.#window = options.startsSlowly ? 1 : Number.POSITIVE_INFINITY;
    this.#polls = new LongPolls(node.env.timers, () => source.changed());
    void this.closed.then(client.retain());
  }

  get leaseMs(): number {
    return this.#leaseMs;
  }

  get recordBytes(): number {
    return this.#source.heldBytes;
  }

  get hasUnfinished(): boolean {
    return this.#unfinished > 0;
  }

  /** Resolves when it has left: with the last serial that is stored as finished, if that is sure. */
  get closed(): Promise<number | undefined> {
    return this.#closed.promise;
  }

  /** Returns the response after `request.serial`, or one without records. */
  async serve(request: MemberRequest, call: ReadCall): Promise<Response> {
    const { serial } = request;
    const isRepeat = this.#isRepeat(serial);
    const isGivenBack = isRepeat && serial > this.#finished;
    if (!isRepeat && !request.extend) this.#finish(request);
    this.#leaseMs = request.leaseMs;
    this.#lease?.cancel();
    this.#calls++;
    try {
      if (request.leave) this.end(invalid('the member has left; begin without a cursor'), 'left');
      else if (this.#isDraining) this.drain();
      if (request.extend && (isGivenBack || this.#source.hasLost))
        throw new ApiError(Errors.UNKNOWN_MEMBER_ID, LOST);
      // Later records of their keys may be finished by now. The next repeat gets a new member.
      if (isRepeat && this.#source.hasLost) this.end(new ApiError(Errors.STALE_METADATA, LOST));
      if (request.leave || request.extend) return { records: [], serial };
      return await this.#poll(request, call);
    } finally {
      if (--this.#calls === 0 && this.#ended === undefined)
        this.#rest(call.caller.signal.aborted || request.onlyJoins);
      this.#options.onCalled();
    }
  }

  /** A call that runs needs its records. */
  dropRecords(): void {
    const isUsed = this.#calls > (this.hasUnfinished ? 0 : this.#queuedCalls);
    if (isUsed) return;
    this.#kept = [];
    this.#source.drop();
  }

  /** Leaves as soon as the caller has finished its records. */
  drain(): void {
    this.#isDraining = true;
    if (this.#unfinished === 0) this.end(new Moved());
  }

  /** The node can wait no longer. */
  abort(): void {
    if (this.#ended !== undefined) return;
    if (this.#source.locks.length > 0)
      this.#source.reserve?.(
        Math.max(0, Math.ceil(this.#leaseEndMs - this.#node.env.clock.monotonicMs())),
      );
    else this.#warnOfUnfinished('a caller has not finished its records within gateway.drain.ms');
    this.end(new ApiError(Errors.BROKER_STOPPING));
  }

  end(reason: unknown, why: Ending = 'dismissed'): void {
    if (this.#ended !== undefined) return;
    this.#ended = { reason };
    this.#lease?.cancel();
    this.#options.onEnd();
    this.#wakeCalls();
    const finished = this.#finished;
    this.#closed.resolve(
      this.#source.close(why).then(
        () => finished,
        () => undefined,
      ),
    );
  }

  #isRepeat(serial: number): boolean {
    if (serial >= this.#finished && serial <= this.#serial) return serial < this.#serial;
    throw new ApiError(
      Errors.STALE_MEMBER_EPOCH,
      'a later cursor has been used since; give that of the last answer, and let each thread begin without a cursor',
    );
  }

  #finish({ failed, leaseMs }: MemberRequest): void {
    if (this.#unfinished === 0) return;
    this.#source.finish(failed);
    const ms = this.#node.env.clock.monotonicMs() - this.#answeredMs;
    const inTime = Math.floor((this.#unfinished * GROWN_LEASE_SHARE * leaseMs) / ms);
    this.#pacedLimit = Math.min(inTime, Math.max(this.#pacedLimit, 2 * this.#unfinished));
    const isQuick = ms < this.#leaseMs / 4;
    if (isQuick && this.#unfinished === this.#window) this.#window *= 2;
    this.#finished = this.#serial;
    this.#unfinished = 0;
    this.#kept = [];
  }

  /**
   * A repeat asks for a response that was dropped. The next may differ, so its cursor must, too.
   */
  #giveBack(): void {
    this.#source.giveBack();
    this.#unfinished = 0;
    this.#serial++;
    if (this.#isDraining) this.drain();
  }

  async #poll(
    { serial, limit: least, grownLimit, waitMs, onlyJoins }: MemberRequest,
    { caller: { signal }, permit }: ReadCall,
  ): Promise<Response> {
    const limit = Math.max(least, Math.min(grownLimit, this.#pacedLimit));
    const { clock } = this.#node.env;
    let dueMs: number | undefined;
    for (const untilMs = clock.monotonicMs() + (onlyJoins ? 0 : waitMs); ;) {
      signal.throwIfAborted();
      if (this.#ended !== undefined) throw this.#ended.reason;
      // A repeat may wait beside its first attempt. Both must get the same records.
      if (this.#isRepeat(serial) && this.#kept.length < this.#unfinished) {
        this.#giveBack();
        continue;
      }
      const needs = this.#unfinished > 0 ? undefined : this.#take(onlyJoins ? 0 : limit, permit);
      if (needs !== undefined) {
        await this.#queue(needs, permit);
        dueMs = undefined;
        continue;
      }
      if (this.#unfinished > 0)
        return { records: this.#kept, serial: this.#serial, locks: this.#source.locks };
      const nowMs = clock.monotonicMs();
      if (permit.isTaken || this.#source.isRefetching) dueMs ??= nowMs + DUE_MS;
      const endMs = Math.max(untilMs, dueMs ?? untilMs);
      const leftMs = this.#source.isPlaced ? endMs - nowMs : TIMEOUT_MS;
      if (leftMs <= 0) return { records: [], serial };
      const changed = this.#polls.wait(Math.ceil(leftMs), signal);
      this.#options.onResize();
      await changed;
    }
  }

  async #queue({ neededBytes }: NeedsPermit, permit: ResponsePermit): Promise<void> {
    const { signal } = this.#queueing;
    this.#queuedCalls++;
    this.#options.onResize();
    try {
      await permit.take(neededBytes, signal);
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      this.#queuedCalls--;
    }
  }

  #wakeCalls(): void {
    this.#polls.wake();
    if (this.#queuedCalls === 0) return;
    this.#queueing.abort();
    this.#queueing = new AbortController();
  }

  #take(limit: number, permit: ResponsePermit): NeedsPermit | undefined {
    let taken: Record[] | NeedsPermit;
    try {
      taken = this.#source.take(Math.min(limit, this.#window), permit);
    } catch (error) {
      this.end(error);
      throw error;
    }
    if ('neededBytes' in taken) return taken;
    if (taken.length === 0) return undefined;
    this.#kept = taken;
    this.#unfinished = taken.length;
    this.#serial++;
    this.#answeredMs = this.#node.env.clock.monotonicMs();
    this.#wakeCalls();
    return undefined;
  }

  #rest(mayBeGone: boolean): void {
    const { env } = this.#node;
    const records = this.#unfinished;
    const leaseMs =
      mayBeGone && records === 0 ? Math.min(DOUBTFUL_LEASE_MS, this.#leaseMs) : this.#leaseMs;
    this.#source.rest();
    this.#leaseEndMs = env.clock.monotonicMs() + leaseMs;
    this.#lease = env.timers.after(leaseMs, () => {
      this.#warnOfUnfinished('a caller has not finished its records within its lease');
      this.end(undefined, 'vanished');
    });
  }

  #warnOfUnfinished(message: string): void {
    const { principal, leaseMs } = this;
    const records = this.#unfinished;
    if (records > 0)
      this.#node.logger.warn({ of: this.#options.name, principal, records, leaseMs }, message);
  }
}

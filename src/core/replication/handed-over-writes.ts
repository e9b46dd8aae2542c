import { Errors, type ProtocolError } from '../../base/model/errors.ts';
import { type LeaderEpoch, NO_LEADER_EPOCH, offset } from '../../base/model/ids.ts';
import type { Log } from '../log/log.ts';
import type { OffsetWaiter } from './offset-waiters.ts';

/** How long a former leader waits to learn what has become of its batches. */
export const HAND_OVER_MS = 1_000;

type ReplicaLog = Pick<Log, 'leaderEpochs' | 'logEndOffset' | 'highWatermark'>;

interface Write {
  readonly waiter: OffsetWaiter;
  /** The leader epoch of its last record. */
  readonly epoch: LeaderEpoch;
  readonly deadlineMs: number;
}

/**
 * The producers that still wait when a leader hands a partition over on purpose. The new leader
 * usually keeps their batches. A refusal would make them send those again, or, with kafkajs, use
 * their sequences for other records, which then count as duplicates.
 *
 * Two records with the same offset and leader epoch are the same, and so are all before them. So a
 * batch is safe once the high watermark has passed it, and the log still has its epoch there. In
 * every other case it is refused.
 */
export class HandedOverWrites {
  readonly #log: ReplicaLog;
  #writes: Write[] = [];
  #settled: PromiseWithResolvers<void> | undefined;

  constructor(log: ReplicaLog) {
    this.#log = log;
  }

  get size(): number {
    return this.#writes.length;
  }

  /** Resolves when no producer waits any more. */
  async whenSettled(): Promise<void> {
    if (this.size === 0) return;
    this.#settled ??= Promise.withResolvers();
    await this.#settled.promise;
  }

  /** Call it before the log follows the new leader. */
  add(waiter: OffsetWaiter, nowMs: number): void {
    const deadlineMs = Math.min(waiter.deadlineMs, nowMs + HAND_OVER_MS);
    this.#writes.push({ waiter, epoch: this.#epochBefore(waiter), deadlineMs });
  }

  /** Call it when the high watermark has risen, or the log was truncated. */
  check(): void {
    this.#settle((write) => !this.#isInLog(write), Errors.NOT_LEADER_OR_FOLLOWER);
    this.#settle(({ waiter }) => waiter.offset <= this.#log.highWatermark, null);
  }

  expire(nowMs: number): void {
    this.#settle(({ deadlineMs }) => deadlineMs <= nowMs, Errors.NOT_LEADER_OR_FOLLOWER);
  }

  failAll(error: ProtocolError): void {
    this.#settle(() => true, error);
  }

  #isInLog({ waiter, epoch }: Write): boolean {
    if (epoch === NO_LEADER_EPOCH || waiter.offset > this.#log.logEndOffset) return false;
    return this.#epochBefore(waiter) === epoch;
  }

  #epochBefore(waiter: OffsetWaiter): LeaderEpoch {
    return this.#log.leaderEpochs.epochAt(offset(waiter.offset - 1));
  }

  #settle(isDue: (write: Write) => boolean, error: ProtocolError | null): void {
    if (!this.#writes.some(isDue)) return;
    const due = this.#writes.filter(isDue);
    this.#writes = this.#writes.filter((write) => !isDue(write));
    for (const { waiter } of due) waiter.settle(error);
    if (this.size > 0) return;
    this.#settled?.resolve();
    this.#settled = undefined;
  }
}

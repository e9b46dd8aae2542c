import type { Clock } from '../../base/env/ports.ts';
import { partitionName } from '../../base/model/ids.ts';
import { MAX_CLAIMS } from '../../base/rpc/api/message-limits.ts';
import { longestClaimMs } from '../../base/rpc/api/queue-service.ts';
import type { Queue } from '../../base/rpc/generated/varve/v1/admin.ts';
import {
  AcknowledgeType,
  type PartitionClaims,
} from '../../base/rpc/generated/varve/v1/queue.codec.ts';
import type { Delivery } from './delivery.ts';

interface ClaimEvents {
  /** These jobs may go to another worker. */
  onLost(deliveries: readonly Delivery[], why: string): void;
  onChange(): void;
}

interface Claim {
  readonly delivery: Delivery;
  readonly topic: string;
  readonly partition: number;
  /** Set once no stream has the job: why not, and until when the worker hopes to get it back. */
  orphaned?: { readonly why: string; readonly untilMs: number };
}

/**
 * Reclaims the locks of jobs that a worker already holds, after their leader has changed. The
 * worker sends these claims to all brokers.
 */
export class Claims {
  /** Rises when the brokers must hear of the claims again. */
  version = 0;
  readonly #clock: Clock;
  readonly #events: ClaimEvents;
  readonly #byLock = new Map<number, Claim>();
  #hasFewer = false;
  #isEnded = false;

  constructor(clock: Clock, events: ClaimEvents) {
    this.#clock = clock;
    this.#events = events;
  }

  get isEmpty(): boolean {
    return this.#byLock.size === 0 && !this.#hasFewer;
  }

  /** Whether work would be repeated if the worker left now. */
  get hasOutcomes(): boolean {
    return this.#byLock.values().some(({ delivery }) => delivery.type !== AcknowledgeType.release);
  }

  get deliveries(): Iterable<Delivery> {
    return this.#byLock.values().map(({ delivery }) => delivery);
  }

  list(): PartitionClaims[] {
    return Array.from(Map.groupBy(this.#byLock.values(), partitionName).values(), (claims) => ({
      topic: claims[0]!.topic,
      partition: claims[0]!.partition,
      lockIds: claims.map(({ delivery }) => delivery.job.lockId),
    }));
  }

  /** Claims jobs, which their stream keeps until another broker grants them. */
  add(deliveries: Iterable<Delivery>, { redriveTopic }: Queue): void {
    const { size } = this.#byLock;
    for (const delivery of this.#isEnded ? [] : deliveries) {
      const { lockId, topic, partition, redrivePartition } = delivery.job;
      if (lockId === 0 || this.#byLock.has(lockId) || this.#byLock.size === MAX_CLAIMS) continue;
      const place =
        redrivePartition === undefined
          ? { topic, partition }
          : { topic: redriveTopic, partition: redrivePartition };
      this.#byLock.set(lockId, { delivery, ...place });
    }
    if (this.#byLock.size === size) return;
    this.version++;
    this.#events.onChange();
  }

  /** Claims jobs that no stream has any more. Those that cannot be claimed are lost. */
  addOrphans(deliveries: readonly Delivery[], queue: Queue, why: string): void {
    this.add(deliveries, queue);
    // A broker forgets a claim that it has refused while the job still had a stream.
    this.version++;
    const nowMs = this.#clock.monotonicMs();
    const lost: Delivery[] = [];
    for (const delivery of deliveries) {
      const claim = this.#byLock.get(delivery.job.lockId);
      const untilMs =
        nowMs + longestClaimMs(queue.lockMs, delivery.job.holdsKey && delivery.isHeld);
      if (claim?.delivery === delivery) claim.orphaned = { why, untilMs };
      else lost.push(delivery);
      // The job must not begin while no broker knows of it.
      if (!delivery.hasBegun) delivery.acknowledge(AcknowledgeType.release);
    }
    this.#lose(lost, why);
    this.#events.onChange();
  }

  /** A broker has granted a claim. Undefined if the worker has given it up. */
  granted(lockId: number): Delivery | undefined {
    const claim = this.#byLock.get(lockId);
    if (claim !== undefined) this.#remove(claim);
    return claim?.delivery.isEnded === false ? claim.delivery : undefined;
  }

  /** A deposed leader may refuse a job whose stream is sound, so that stream has the last word. */
  refused(lockIds: readonly number[]): void {
    this.#giveUp(lockIds.flatMap((lockId) => this.#byLock.get(lockId) ?? []));
  }

  /** Gives up old claims, and has the brokers told of those that have ended. */
  tick(): void {
    const nowMs = this.#clock.monotonicMs();
    const all = [...this.#byLock.values()];
    for (const claim of all) if (claim.delivery.isEnded) this.#remove(claim);
    this.#giveUp(all.filter(({ orphaned }) => (orphaned?.untilMs ?? nowMs) < nowMs));
    if (this.#hasFewer) this.version++;
    this.#hasFewer = false;
  }

  end(why: string): void {
    this.#isEnded = true;
    const orphans = [...this.#byLock.values()].filter(({ orphaned }) => orphaned);
    this.#byLock.clear();
    this.#lose(
      orphans.map(({ delivery }) => delivery),
      why,
    );
  }

  #giveUp(claims: readonly Claim[]): void {
    const orphans = claims.filter(({ orphaned }) => orphaned !== undefined);
    for (const claim of orphans) this.#remove(claim);
    for (const [why, some] of Map.groupBy(orphans, ({ orphaned }) => orphaned!.why))
      this.#lose(
        some.map(({ delivery }) => delivery),
        why,
      );
  }

  #remove({ delivery }: Claim): void {
    this.#byLock.delete(delivery.job.lockId);
    this.#hasFewer = true;
  }

  #lose(deliveries: readonly Delivery[], why: string): void {
    if (deliveries.length > 0) this.#events.onLost(deliveries, why);
  }
}

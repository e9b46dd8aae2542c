import { offset, partitionName } from '../../base/model/ids.ts';
import { DamageError } from '../../base/object-store/store.ts';
import type { TierPointer } from '../../core/metadata/tiers.ts';
import type { Partition } from '../../core/replication/partition.ts';
import { EvictionCheck } from './eviction-check.ts';
import { ExpiryWatch, expiryProblem } from './expiry-watch.ts';
import { emptyRoot, type Root } from './format/manifest.ts';
import { agreesWith } from './leader/other-root.ts';
import { type SharedDeps, TierLeader } from './leader/tier-leader.ts';
import type { PartitionObjects } from './partition-objects.ts';
import type { RemoteReader } from './remote-reader.ts';
import { Task } from './task.ts';

/** A segment of a tiered topic is closed after this time, also if no record follows. */
const SEGMENT_MS = 3_600_000;
/** A short disk closes a segment of this size early. */
const SHORT_SEGMENT_BYTES = 1024 * 1024;
/** A follower that copies a replica snapshot asks more often. */
const SNAPSHOT_COPY_MS = 10_000;
/** Without news only time makes a segment due, so the log is seldom asked. */
const QUIET_TICKS = 10;

/** What each replica of a tiered partition does: it closes segments, and evicts uploaded ones. */
export class TieredReplica {
  readonly partition: Partition;
  /** Undefined while this broker does not lead. */
  leader: TierLeader | undefined;
  readonly expiry: ExpiryWatch;
  readonly #reader: RemoteReader;
  readonly #objects: PartitionObjects;
  readonly #check: EvictionCheck;
  readonly #deps: SharedDeps;
  readonly #tasks: Readonly<Record<'look' | 'expiry' | 'evict' | 'resume', Task>>;
  /** The last root that this node has read itself, which shows that it has the leader's bucket. */
  #seen: (Pick<TierPointer, 'root' | 'endOffset'> & Pick<Root, 'epochs'>) | undefined;
  #active = { baseOffset: -1, sinceMs: 0 };
  #ticksToEviction = 0;

  constructor(partition: Partition, reader: RemoteReader, deps: SharedDeps) {
    this.partition = partition;
    this.#reader = reader;
    this.#objects = reader.objectsOf(partition);
    this.#deps = deps;
    this.#check = new EvictionCheck(this.#objects);
    this.expiry = new ExpiryWatch(this.#objects, () => ({
      retentionMs: deps.replicas.retentionMsOf(partition),
      arrivals: partition.log.arrivals,
    }));
    const task = (what: string) =>
      new Task(what, deps, { partition: partitionName(partition.topicPartition) });
    this.#tasks = {
      look: task('read a manifest'),
      expiry: task('check for lifecycle rules'),
      evict: task('evict segments'),
      resume: task('lead behind the uploaded records'),
    };
  }

  get pointer(): TierPointer | undefined {
    return this.partition.tierPointer();
  }

  get problems(): string[] {
    const own = Object.values(this.#tasks).flatMap(({ problem }) => problem ?? []);
    const { log } = this.partition;
    const { keyIndex, localStartOffset } = log;
    if (this.leader && (keyIndex?.tables?.endOffset ?? localStartOffset) < localStartOffset)
      own.push(
        'the leader builds its key index from the bucket, and serves no key meanwhile; if another replica has the index, move the partition off this broker with "varve partition reassign"',
      );
    // A recovery of the quorum may have forgotten an eviction, or that the topic was tiered.
    const hasNoManifest = !log.config.isTiered && this.pointer?.root === '';
    if (this.leader && hasNoManifest && log.isEvicted(log.logStartOffset))
      own.push(
        `the leader has evicted the records before offset ${localStartOffset}, and no manifest has them; move the partition to a replica that has them, set remote.storage.enable=true, or delete those records`,
      );
    if (this.expiry.found && this.pointer) own.push(expiryProblem(this.expiry.found, this.pointer));
    return (this.leader?.problems ?? []).concat(own, this.#reader.damageOf(this.partition) ?? []);
  }

  /** @param neededBytes its share of the space that the disk lacks */
  tick(neededBytes: number): void {
    const { partition } = this;
    if (!this.leader?.isLed)
      this.leader = partition.isLed
        ? new TierLeader(partition, this.#objects, this.#deps)
        : undefined;
    this.leader?.tick();
    this.#tasks.resume.start(() => this.#resume());
    this.#tasks.look.start(() => this.#look());
    this.#tasks.expiry.start(() => this.#watchExpiry());
    this.#tasks.evict.start(() => this.#evict(neededBytes));
    this.#rollIfDue(neededBytes > 0);
  }

  /**
   * Rolls the active segment when it is due. It goes by this node's clock, as records with old
   * timestamps would close a segment each.
   */
  #rollIfDue(isShort: boolean): void {
    const { log } = this.partition;
    const { isTiered, isCopyDisabled, segmentMs } = log.config;
    const { baseOffset = 0, sizeInBytes = 0 } = log.segments.at(-1) ?? {};
    if (sizeInBytes === 0 || !isTiered || isCopyDisabled) return;
    const nowMs = this.#deps.clock.monotonicMs();
    if (baseOffset !== this.#active.baseOffset) this.#active = { baseOffset, sinceMs: nowMs };
    const isOld = nowMs - this.#active.sinceMs >= Math.min(segmentMs, SEGMENT_MS);
    const isInTheWay = isShort && log.segmentCount === 1 && sizeInBytes >= SHORT_SEGMENT_BYTES;
    if (this.#deps.ownership.isOwner && (isOld || isInTheWay)) log.roll();
  }

  async #look(): Promise<void> {
    const { pointer } = this;
    if (pointer === undefined || pointer.root === this.#seen?.root || !this.#deps.ownership.isOwner)
      return;
    const { epochs } = await this.#objects.rootOf(pointer);
    this.#seen = { ...pointer, epochs };
    this.#ticksToEviction = 0;
  }

  /** A follower asks only before an eviction, and then until the rule is gone. */
  async #watchExpiry(): Promise<void> {
    const { pointer, leader, expiry } = this;
    if (pointer && (leader || expiry.found) && this.#deps.ownership.isOwner)
      await expiry.sample(pointer);
  }

  /** While objects expire too early, only those segments leave whose space the disk lacks. */
  #expiryLimit(neededBytes: number): number {
    if (this.expiry.found === undefined) return Number.POSITIVE_INFINITY;
    let freedBytes = 0;
    for (const { baseOffset, sizeInBytes } of this.partition.log.segments) {
      if (freedBytes >= neededBytes) return baseOffset;
      freedBytes += sizeInBytes;
    }
    return Number.POSITIVE_INFINITY;
  }

  async #evict(neededBytes: number): Promise<void> {
    const { ownership, clock } = this.#deps;
    const { log } = this.partition;
    await this.#announceAgain();
    const isShort = neededBytes > 0;
    // While the bucket is away, records stay readable on the disk as long as it has capacity.
    const mayEvict = (): boolean =>
      isShort ? ownership.verdict.state === 'owned' : ownership.isOwner;
    const seen = this.#seen;
    if (!seen?.root || !log.config.isTiered || !mayEvict()) return;
    const safeTo = Math.min(seen.endOffset, this.#expiryLimit(neededBytes));
    const limit = isShort ? safeTo : Math.min(safeTo, this.#neededByFollowers);
    if (limit <= log.localStartOffset || (!isShort && this.#ticksToEviction-- > 0)) return;
    this.#ticksToEviction = QUIET_TICKS;
    const { revision } = log;
    const endOffset = await log.evictableEnd(limit, clock.wallMs(), neededBytes);
    if (endOffset <= log.localStartOffset || !agreesWith(log, seen, endOffset)) return;
    const { pointer } = this;
    if (pointer === undefined || endOffset > pointer.endOffset) return;
    // A failure stays in sight, as the next run tries again.
    this.#ticksToEviction = 0;
    const knowsDamage = this.#check.hasFoundDamage || this.leader?.hasFoundDamage;
    const mustCheck = !isShort || ownership.isOwner || knowsDamage;
    const maxTimestampMs = mustCheck ? await this.#checkBefore(pointer, endOffset) : undefined;
    if (endOffset > this.#expiryLimit(neededBytes)) return;
    if (endOffset > pointer.evictedTo) await this.#announce(endOffset, maxTimestampMs);
    // The controller may have answered before its entry has reached this node.
    const isAnnounced = endOffset <= (this.pointer?.evictedTo ?? 0);
    if (isAnnounced && mayEvict()) await log.evict(endOffset, revision);
  }

  async #checkBefore(pointer: TierPointer, endOffset: number): Promise<number> {
    try {
      const { localStartOffset } = this.partition.log;
      const maxTimestampMs = await this.#check.run(pointer, localStartOffset, endOffset);
      await this.expiry.check(pointer, localStartOffset, endOffset);
      return maxTimestampMs;
    } catch (error) {
      if (error instanceof DamageError) this.leader?.noteLost(error.file);
      throw error;
    }
  }

  /** From then on the controller takes no manifest without the records before `endOffset`. */
  async #announce(endOffset: number, maxTimestampMs?: number): Promise<void> {
    const { topicId, topicPartition } = this.partition;
    const { partition } = topicPartition;
    await this.#deps.changeTiers({ eviction: { topicId, partition, endOffset, maxTimestampMs } });
  }

  /** A recovery of the quorum may have forgotten an eviction. */
  async #announceAgain(): Promise<void> {
    const { pointer } = this;
    const { config, logStartOffset, localStartOffset } = this.partition.log;
    if (pointer === undefined || !config.isTiered) return;
    const endOffset = Math.min(localStartOffset, pointer.endOffset);
    if (endOffset > Math.max(logStartOffset, pointer.evictedTo)) await this.#announce(endOffset);
  }

  /** A follower that evictions overtake would have to begin again and again. */
  get #neededByFollowers(): number {
    const { leader } = this.partition;
    if (leader === null) return Number.POSITIVE_INFINITY;
    if (this.#deps.clock.monotonicMs() - leader.snapshotReadAtMs < SNAPSHOT_COPY_MS) return 0;
    return Math.min(...Array.from(leader.subscriptions, ({ nextOffset }) => nextOffset));
  }

  /** Readers have seen the uploaded records, so they win over those of an unclean leader. */
  async #resume(): Promise<void> {
    const { partition, pointer } = this;
    const { log, follower, topicPartition } = partition;
    if (pointer === undefined || !partition.mustResumeAtBucket) return;
    const { endOffset } = pointer;
    const { startOffset, epochs } = log.config.isTiered
      ? await this.#objects.rootOf(pointer)
      : emptyRoot(endOffset);
    if (!partition.mustResumeAtBucket || this.pointer?.revision !== pointer.revision) return;
    const fields = { partition: partitionName(topicPartition), from: log.logEndOffset, endOffset };
    const [logStartOffset, evictedTo] = [offset(startOffset), offset(endOffset)];
    if (log.config.isTiered) await this.#announce(endOffset);
    if (!partition.mustResumeAtBucket) return;
    await follower.truncate(async () => {
      if (!partition.isBehindBucket || this.pointer?.revision !== pointer.revision) return;
      this.#deps.logger.warn(
        fields,
        'a new leader lacks uploaded records, and goes on behind them',
      );
      const { uncheckedBefore } = log;
      await log.truncateFullyAndStartAt(logStartOffset);
      await log.installReplicaSnapshot({
        logStartOffset,
        evictedTo,
        epochs,
        uncheckedBefore,
        files: [],
      });
    });
  }
}

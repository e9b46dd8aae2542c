import type { Semaphore } from '../../../base/env/concurrency.ts';
import { offset, partitionName } from '../../../base/model/ids.ts';
import { counted } from '../../../base/model/quantities.ts';
import { DamageError, StoreError } from '../../../base/object-store/store.ts';
import type { PendingSweep } from '../../../core/metadata/tiers.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import type { Ownership } from '../ownership.ts';
import type { PartitionObjects } from '../partition-objects.ts';
import { sweepPartition } from '../sweep.ts';
import { Task } from '../task.ts';
import type { TierDeps } from '../tier-deps.ts';
import { ErasurePass, erasureDelayMs, markedMs } from './erasure-pass.ts';
import { LedManifest } from './led-manifest.ts';
import { expiredBefore } from './remote-retention.ts';
import type { Uploader } from './uploader.ts';

/** What the tiered partitions of a broker share. */
export interface SharedDeps extends TierDeps {
  readonly ownership: Ownership;
  readonly uploader: Uploader;
  /** How many partitions do each kind of work at a time. */
  readonly permits: Readonly<Record<'upload' | 'erase' | 'sweep', Semaphore>>;
}

/** What the leader of a tiered partition does in one epoch: it uploads, expires, erases and sweeps. */
export class TierLeader {
  readonly #partition: Partition;
  readonly #objects: PartitionObjects;
  readonly #deps: SharedDeps;
  readonly #manifest: LedManifest;
  readonly #tasks: Readonly<Record<'start' | 'upload' | 'expire' | 'erase' | 'sweep', Task>>;
  /** Whether the manifest was read since the cluster last came to own the bucket. */
  #isChecked = false;
  /** What the last sweep has found. */
  #damage: string | undefined;
  #archived: string | undefined;
  /** Lost objects of which the manifest has yet to hear. */
  readonly #lost = new Set<string>();
  /** Why the last pass could not erase everything, and when the next one begins. */
  #unerased: { readonly error: DamageError; readonly untilMs: number } | undefined;
  /**
   * The erasure pass in progress. It outlasts a failure, as a pass over a long history may meet
   * many.
   */
  #erasure: { readonly pass: ErasurePass; readonly resets: number } | undefined;
  /** Since when the records before this offset have waited for their upload. */
  #awaited = { endOffset: 0, sinceMs: 0 };
  /** The log end when an inherited sweep became due. No replica had evicted a later record. */
  #inheritedEnd: number | undefined;

  constructor(partition: Partition, objects: PartitionObjects, deps: SharedDeps) {
    this.#partition = partition;
    this.#objects = objects;
    this.#deps = deps;
    this.#manifest = new LedManifest(partition, objects, deps.ownership, deps);
    const task = (what: string) =>
      new Task(what, deps, { partition: partitionName(partition.topicPartition) });
    this.#tasks = {
      start: task('raise the log start'),
      upload: task('upload records'),
      expire: task('apply retention in the bucket'),
      erase: task('erase events in the bucket'),
      sweep: task('remove objects'),
    };
  }

  get isLed(): boolean {
    return this.#manifest.isLed;
  }

  get hasFoundDamage(): boolean {
    return this.#damage !== undefined;
  }

  get problems(): string[] {
    return Object.values(this.#tasks)
      .flatMap(({ problem }) => problem ?? [])
      .concat(this.#damage ?? [], this.#archived ?? []);
  }

  /** The size of the segments that wait for their upload. */
  get backlogBytes(): number {
    const [from, to] = [this.#uploadedTo, this.#uploadableTo];
    return this.#partition.log.segments.reduce(
      (sum, { endOffset, sizeInBytes }) =>
        sum + (endOffset > from && endOffset <= to ? sizeInBytes : 0),
      0,
    );
  }

  /** How long the oldest of them has waited, at least. */
  get lagMs(): number {
    return this.#isBehind ? this.#deps.clock.monotonicMs() - this.#awaited.sinceMs : 0;
  }

  tick(): void {
    const { ownership, clock } = this.#deps;
    const tasks = this.#tasks;
    if (!this.#isBehind || this.#uploadedTo >= this.#awaited.endOffset)
      this.#awaited = { endOffset: this.#uploadableTo, sinceMs: clock.monotonicMs() };
    tasks.start.start(() => this.#raiseStart());
    this.#isChecked &&= ownership.isOwner;
    if (!ownership.isOwner) return;
    tasks.upload.start(() => this.#upload());
    tasks.erase.start(() => this.#erase());
    tasks.sweep.start(() => this.#sweepIfDue());
  }

  /** Has the records of an object uploaded again, if the disks still have them. */
  noteLost(path: string): void {
    this.#lost.add(path);
    this.#isChecked = false;
  }

  /** @param nowMs null if the clock cannot be trusted */
  checkRetention(nowMs: number | null): void {
    this.#tasks.expire.start(async () => {
      const { log, topicPartition } = this.#partition;
      const { config, logStartOffset, localStartOffset, sizeInBytes, arrivals } = log;
      const { pointer } = this.#manifest;
      const limits = { ...config, retentionMs: nowMs === null ? -1 : config.retentionMs };
      if (pointer === undefined || !config.cleanupPolicy.includes('delete')) return;
      if (limits.retentionMs < 0 && limits.retentionBytes < 0) return;
      const root = await this.#objects.rootOf(pointer);
      const local = { logStartOffset, localStartOffset, sizeInBytes, arrivals };
      const expired = await expiredBefore(this.#objects, root, local, limits, nowMs ?? 0);
      // Meanwhile the retention may have been raised, and a queue may have come to hold records.
      if (!this.isLed || log.config !== config) return;
      const endOffset = Math.min(expired, this.#deps.retainedFrom(this.#partition));
      if (endOffset <= log.logStartOffset) return;
      this.#deps.logger.info(
        { partition: partitionName(topicPartition), endOffset },
        'retention deletes records in the bucket',
      );
      await log.advanceLogStart(offset(endOffset));
    });
  }

  get #uploadedTo(): number {
    return Math.max(this.#manifest.pointer?.endOffset ?? 0, this.#partition.log.logStartOffset);
  }

  /** No election takes these records back, and their transactions have ended. */
  get #uploadableTo(): number {
    const { config, segments, lastStableOffset } = this.#partition.log;
    if (!config.isTiered || config.isCopyDisabled) return 0;
    return (
      segments.findLast(({ isFinished, endOffset }) => isFinished && endOffset <= lastStableOffset)
        ?.endOffset ?? 0
    );
  }

  get #isBehind(): boolean {
    return this.#uploadedTo < this.#uploadableTo;
  }

  /** An earlier leader may have deleted more. And without tiers, all evicted records are deleted. */
  async #raiseStart(): Promise<void> {
    const { log, highWatermark } = this.#partition;
    const { pointer } = this.#manifest;
    if (pointer === undefined) return;
    const { isTiered } = log.config;
    // A recovery of the quorum may have forgotten an eviction.
    const evictedTo = Math.max(pointer.evictedTo, pointer.root === '' ? 0 : log.localStartOffset);
    const wanted = Math.max(pointer.startOffset, isTiered ? 0 : evictedTo);
    const startOffset = offset(Math.min(wanted, highWatermark, log.flushedOffset));
    if (startOffset > log.logStartOffset) await log.advanceLogStart(startOffset);
    if (!isTiered && pointer.root !== '' && log.logStartOffset >= wanted)
      await this.#manifest.clear();
  }

  async #upload(): Promise<void> {
    const { log } = this.#partition;
    const isDue = (): boolean =>
      !this.#isChecked ||
      this.#isBehind ||
      log.logStartOffset > (this.#manifest.pointer?.startOffset ?? -1);
    while (this.#mayWrite && isDue()) await this.#deps.permits.upload.run(() => this.#uploadSome());
  }

  get #mayWrite(): boolean {
    return (
      this.isLed && this.#deps.ownership.isOwner && this.#partition.log.config.isTiered === true
    );
  }

  async #uploadSome(): Promise<void> {
    const manifest = this.#manifest;
    const { log } = this.#partition;
    if (!this.#mayWrite) return;
    const { startOffset = -1, endOffset = -1 } = manifest.pointer ?? {};
    if (log.logStartOffset > startOffset && log.logStartOffset >= endOffset)
      return await manifest.clear();
    const trustsCache = this.#isChecked;
    this.#isChecked = false;
    await manifest.mend({ trustsCache });
    if (this.#lost.size > 0) await manifest.dropLost(this.#lost);
    this.#lost.clear();
    this.#isChecked = true;
    if (!this.#isBehind && log.logStartOffset <= startOffset) return;
    await manifest.change(async (revision) => {
      const chunks = await this.#deps.uploader.upload(
        this.#partition,
        revision,
        this.#uploadableTo,
      );
      if (chunks.length > 0) await revision.append(chunks);
      const marked = chunks.find(({ markers }) => markers > 0);
      if (marked !== undefined && revision.root.erasureSinceMs === 0)
        revision.root = { ...revision.root, erasureSinceMs: markedMs(marked) };
    });
  }

  get #isErasureDue(): boolean {
    const sinceMs = this.#manifest.pointer?.erasureSinceMs ?? 0;
    const waitedMs = this.#deps.clock.wallMs() - sinceMs;
    return this.#mayWrite && sinceMs > 0 && waitedMs >= erasureDelayMs(this.#partition.log.config);
  }

  async #erase(): Promise<void> {
    if (!this.#isErasureDue) return;
    if (this.#unerased && this.#deps.clock.wallMs() < this.#unerased.untilMs)
      throw this.#unerased.error;
    await this.#deps.permits.erase.run(async () => {
      while (this.#isErasureDue) {
        await this.#eraseSome();
        // It stops after one pass, as the next may always be due by then.
        if (this.#erasure === undefined) break;
      }
    });
  }

  /** Each step has a commit of its own, so uploads go on between them. */
  async #eraseSome(): Promise<void> {
    const { uploader, clock } = this.#deps;
    const manifest = this.#manifest;
    const { resets } = manifest;
    const root = await this.#objects.rootOf(manifest.pointer!);
    const markedUntilMs = clock.wallMs() - this.#partition.log.config.minCompactionLagMs;
    if (this.#erasure?.resets !== resets)
      this.#erasure = { pass: new ErasurePass(this.#objects, uploader, this.#deps), resets };
    const { pass } = this.#erasure;
    if (!pass.hasMarkers) return await pass.readMarkers(root, markedUntilMs);
    const { isDone } = pass;
    if (!isDone && pass.suspects.length === 0) return await pass.search(root);
    if (isDone && pass.damage !== undefined) {
      if (pass.isFull) return pass.beginAgain();
      // The object may be put back with its erased events, so these markers stay due.
      const untilMs = clock.wallMs() + erasureDelayMs(this.#partition.log.config);
      [this.#erasure, this.#unerased] = [undefined, { error: pass.damage, untilMs }];
      throw pass.damage;
    }
    await manifest.change((revision) => {
      if (manifest.resets !== resets) throw new StoreError('the manifest was replaced');
      return isDone ? pass.finish(revision) : pass.rewrite(revision);
    });
    pass.suspects = [];
    if (isDone) this.#erasure = undefined;
  }

  async #sweepIfDue(): Promise<void> {
    const { ownership, permits } = this.#deps;
    const { sweep } = this.#manifest.pointer ?? {};
    if (sweep === undefined || !ownership.hasWaitedSince(sweep.generation)) return;
    // What looks like garbage may be needed to mend the manifest. That may begin another delay.
    const { log } = this.#partition;
    if (log.config.isTiered) await this.#manifest.mend({ trustsCache: false });
    else if (log.isEvicted(log.logStartOffset)) return;
    if (log.config.isTiered && this.#manifest.inheritedSweep && !this.#catchUp()) return;
    if (this.#manifest.pointer?.sweep?.revision === sweep.revision)
      await permits.sweep.run(() => this.#sweep(sweep));
  }

  /**
   * A follower may have evicted records that only a forgotten root has. So the whole log must be in
   * the manifest before such roots go. Returns whether it is.
   */
  #catchUp(): boolean {
    const { log } = this.#partition;
    this.#inheritedEnd ??= log.logEndOffset;
    const end = this.#inheritedEnd;
    if (this.#uploadedTo >= end) return true;
    const waits = `after an adoption the records before offset ${end} must be uploaded first`;
    if (log.config.isCopyDisabled)
      throw new StoreError(`${waits}; set remote.log.copy.disable=false until they are`);
    const last = log.segments.findLast(({ baseOffset }) => baseOffset < end);
    if (last === log.segments.at(-1)) log.roll();
    // No upload is due then, so none fails, and nothing else would tell of the wait.
    if (last?.isFinished && last.endOffset > log.lastStableOffset)
      throw new StoreError(
        `${waits}, but those from offset ${log.lastStableOffset} on are not stable; see "varve transaction list", and whether enough replicas are in sync`,
      );
    return false;
  }

  async #sweep(sweep: PendingSweep): Promise<void> {
    const { ownership, logger } = this.#deps;
    if (!this.isLed) return;
    const partition = partitionName(this.#partition.topicPartition);
    let listedRevision = 0;
    try {
      const { removed, missing, archived, newest } = await sweepPartition(
        this.#objects,
        sweep,
        ownership,
      );
      listedRevision = newest;
      this.#archived =
        archived[0] &&
        `the last sweep found at least ${counted(archived.length, 'archived object')}, such as ${this.#objects.folder}${archived[0]}; consumers cannot read archives, so stop the bucket from archiving, and move the objects back to an ordinary storage class`;
      if (removed > 0) logger.info({ partition, removed }, 'removed objects from the bucket');
      for (const name of missing) this.noteLost(this.#objects.folder + name);
      if (missing.length > 0)
        throw new DamageError(this.#objects.folder + missing[0], 'is missing in the bucket');
      this.#damage = undefined;
    } catch (error) {
      if (!(error instanceof DamageError)) throw error;
      // The sweeps that a recovery has forgotten have removed the objects of older roots.
      if (this.#manifest.inheritedSweep) return await this.#manifest.swept(sweep, listedRevision);
      logger.error({ partition, reason: error.message }, 'the bucket has lost an object');
      this.#damage = `at the last sweep, ${error.message}; "varve tier verify" names all such objects`;
      this.noteLost(error.file);
    }
    // Also after damage, as a later root may do without that object.
    await this.#manifest.swept(sweep, listedRevision);
  }
}

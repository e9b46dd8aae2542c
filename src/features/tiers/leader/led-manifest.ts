import { SerialQueue } from '../../../base/env/concurrency.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import { partitionName } from '../../../base/model/ids.ts';
import { DamageError, StoreError } from '../../../base/object-store/store.ts';
import type { PendingSweep, TierPointer } from '../../../core/metadata/tiers.ts';
import type { Partition } from '../../../core/replication/partition.ts';
import { type Entry, emptyRoot, indexAt, type Root } from '../format/manifest.ts';
import type { Ownership } from '../ownership.ts';
import type { PartitionObjects } from '../partition-objects.ts';
import type { TierDeps } from '../tier-deps.ts';
import { findOtherRoot } from './other-root.ts';
import { Revision, type RootSummary } from './revision.ts';

/** The manifest of a partition in one leader epoch. Its changes are committed one at a time. */
export class LedManifest {
  /** How often the manifest was replaced as a whole. Work that spans commits then begins again. */
  resets = 0;
  readonly #partition: Partition;
  readonly #leaderEpoch: number;
  readonly #objects: PartitionObjects;
  readonly #ownership: Ownership;
  readonly #deps: TierDeps;
  readonly #queue = new SerialQueue();

  constructor(
    partition: Partition,
    objects: PartitionObjects,
    ownership: Ownership,
    deps: TierDeps,
  ) {
    this.#partition = partition;
    this.#leaderEpoch = partition.leaderEpoch;
    this.#objects = objects;
    this.#ownership = ownership;
    this.#deps = deps;
  }

  get isLed(): boolean {
    return this.#partition.leaderEpoch === this.#leaderEpoch;
  }

  get pointer(): TierPointer | undefined {
    return this.#partition.tierPointer();
  }

  /**
   * The pending sweep, if a recovery of the quorum may have forgotten roots since it was planned.
   * It stays pending until the uploads have caught up, as `mend` takes no root from before a sweep.
   */
  get inheritedSweep(): PendingSweep | undefined {
    const { pointer } = this;
    const adopted = this.#deps.replicas.image.tiers.claim?.firstGeneration ?? 1;
    if (pointer === undefined || adopted === 1) return undefined;
    // Tiers that were off have no sweep, and the recovery may have forgotten that they came back.
    const { revision, root, sweep = { revision, root, generation: 0 } } = pointer;
    // Revision 1 follows a recovery that has forgotten the whole pointer.
    return sweep.generation < adopted || sweep.revision === 1 ? sweep : undefined;
  }

  /** Commits a manifest without records, at the log start. It needs no bucket. */
  clear(): Promise<void> {
    return this.#serially(async (known) => {
      this.resets++;
      const root = emptyRoot(Math.max(this.#partition.log.logStartOffset, known?.startOffset ?? 0));
      await this.#commit(
        known,
        await this.#after(known?.revision ?? 0, root).finish([], this.#leaderEpoch),
        known?.sweep ?? this.inheritedSweep,
      );
    });
  }

  /** Commits what `edit` does. It also drops the chunks before the log start. */
  change(edit: (revision: Revision) => Promise<void>): Promise<void> {
    return this.#serially(async (known) => {
      const revision = this.#after(known!.revision, await this.#objects.rootOf(known!));
      await edit(revision);
      await this.#commit(known, await this.#finish(revision), known!.sweep ?? this.inheritedSweep);
    });
  }

  /** Replaces a manifest that cannot be continued, or that lacks evicted records. */
  mend({ trustsCache }: { readonly trustsCache: boolean }): Promise<void> {
    return this.#serially(async (pointer) => {
      const known = pointer!;
      const { log, topicPartition } = this.#partition;
      const reason = await this.#whyBroken(
        known,
        trustsCache ? this.#objects : this.#objects.uncached,
      );
      if (reason === undefined) return;
      // The disk has the rest, and is the better witness.
      const evictedTo = Math.max(log.localStartOffset, known.evictedTo);
      const found =
        evictedTo > log.logStartOffset
          ? await findOtherRoot(this.#objects, known, log, evictedTo)
          : { root: emptyRoot(log.logStartOffset), revision: 0 };
      const wayOut =
        log.config.keyIndex === 'events'
          ? 'restore the store from a backup'
          : `delete the records before offset ${evictedTo}`;
      if (found === undefined)
        throw new StoreError(`${reason}; put the objects back, or ${wayOut}`);
      this.resets++;
      const revision = this.#after(Math.max(known.revision, found.revision), found.root);
      await revision.keep(Math.max(found.root.startOffset, known.startOffset), evictedTo);
      await this.#commit(
        { ...known, evictedTo },
        await this.#finish(revision),
        this.inheritedSweep,
      );
      this.#deps.logger.warn(
        { partition: partitionName(topicPartition), reason },
        'a manifest was replaced',
      );
    });
  }

  /** Ends the manifest before the first lost object whose records the disks can upload again. */
  dropLost(paths: ReadonlySet<string>): Promise<void> {
    return this.#serially(async (pointer) => {
      const known = pointer!;
      const root = await this.#objects.rootOf(known);
      const evictedTo = Math.max(known.evictedTo, this.#evictedHere);
      const isLost = ({ name, baseOffset }: Entry): boolean =>
        Math.max(baseOffset, this.#partition.log.logStartOffset) >= evictedTo &&
        paths.has(this.#objects.folder + name);
      for (const page of root.pages.slice(indexAt(root.pages, evictedTo))) {
        if (paths.has(this.#objects.folder + page.name) && !isLost(page)) continue;
        const lost = isLost(page) ? page : (await this.#objects.page(page)).find(isLost);
        if (lost === undefined) continue;
        this.resets++;
        const revision = this.#after(known.revision, root);
        await revision.keep(root.startOffset, lost.baseOffset);
        await this.#commit(known, await this.#finish(revision), this.inheritedSweep);
        const fields = {
          partition: partitionName(this.#partition.topicPartition),
          object: lost.name,
          from: lost.baseOffset,
        };
        return this.#deps.logger.warn(fields, 'an object is lost, so records are uploaded again');
      }
    });
  }

  /**
   * Begins the delete delay for all that has become garbage since this sweep was planned.
   *
   * @param newest the highest revision that the sweep has listed
   */
  swept(done: PendingSweep, newest: number): Promise<void> {
    return this.#serially(async (known) => {
      if (known?.sweep?.revision !== done.revision) return;
      // After a recovery of the quorum the bucket has objects of later revisions.
      const next = { ...known, revision: Math.max(known.revision, newest) + 1 };
      // Otherwise sweeps go on, as a deposed leader may leave objects at any time.
      const isLast =
        next.revision === done.revision + 1 &&
        known.root === '' &&
        !this.#partition.log.config.isTiered;
      await (isLast
        ? this.#send(known, { ...next, sweep: undefined })
        : this.#commit(known, next, undefined));
    });
  }

  get #evictedHere(): number {
    const { log } = this.#partition;
    return log.isEvicted(log.logStartOffset) ? log.localStartOffset : 0;
  }

  async #whyBroken(pointer: TierPointer, objects: PartitionObjects): Promise<string | undefined> {
    const { log } = this.#partition;
    // After a recovery of the quorum the pointer may end before the log start.
    const from = Math.max(pointer.endOffset, log.logStartOffset);
    if (log.isEvicted(from))
      return `the manifest lacks offsets ${from} to ${log.localStartOffset - 1}`;
    try {
      const last = (await objects.rootOf(pointer)).pages.at(-1);
      if (last !== undefined) await objects.page(last);
      return undefined;
    } catch (error) {
      if (!(error instanceof DamageError)) throw error;
      return error.message;
    }
  }

  #serially(work: (known: TierPointer | undefined) => Promise<void>): Promise<void> {
    return this.#queue.run(async () => {
      const isKnown = this.#deps.replicas.image.topics.has(this.#partition.topicId);
      if (!this.isLed || !isKnown) throw new ApiError(Errors.NOT_LEADER_OR_FOLLOWER);
      const { resets } = this;
      await work(this.pointer).finally(() => {
        // Work that began during a reset has seen the old manifest.
        if (this.resets !== resets) this.resets++;
      });
    });
  }

  #after(revision: number, root: Root): Revision {
    return new Revision(revision + 1, root, this.#objects, this.#deps.random);
  }

  async #finish(revision: Revision): Promise<RootSummary> {
    const { logStartOffset, leaderEpochs } = this.#partition.log;
    // Taken together, as the log forgets the epochs before its start.
    const epochs = [...leaderEpochs.entries];
    if (logStartOffset > revision.root.startOffset) await revision.keep(logStartOffset);
    const summary = await revision.finish(epochs, this.#leaderEpoch);
    // The objects may have gone to a folder that is no longer mounted, or to another owner.
    await this.#ownership.confirm();
    return summary;
  }

  /** @param pending without one, the delete delay begins with this commit */
  #commit(
    known: TierPointer | undefined,
    summary: RootSummary,
    pending: PendingSweep | undefined,
  ): Promise<void> {
    const { revision, root } = summary;
    const { generation } = this.#deps.replicas.image.tiers.claim!;
    const sweep = pending ?? { revision, root, generation };
    return this.#send(known, { ...summary, evictedTo: known?.evictedTo ?? 0, sweep });
  }

  async #send(
    known: TierPointer | undefined,
    pointer: Omit<TierPointer, 'evictedTimestampMs'>,
  ): Promise<void> {
    const {
      topicId,
      topicPartition: { partition },
    } = this.#partition;
    const knownRevision = known?.revision ?? 0;
    await this.#deps.changeTiers({
      pointer: { topicId, partition, leaderEpoch: this.#leaderEpoch, knownRevision, pointer },
    });
  }
}

import { assert } from '../../base/model/assert.ts';
import type { NodeId } from '../../base/model/ids.ts';
import { type Configuration, type Member, sameMember } from './configuration.ts';
import type { AppendRefusal, AppendResponse, SnapshotResponse } from './messages.ts';
import type { NodeContext } from './node-context.ts';
import { Progress, type Transfer } from './progress.ts';

/** A piece of a snapshot as the driver has read it. */
export interface LoadedChunk {
  readonly to: Member;
  readonly snapshotIndex: number;
  readonly offset: number;
  /** `null` if the snapshot is gone, or ends before `offset`. */
  readonly bytes: Uint8Array | null;
  readonly isLast: boolean;
}

/** Copies the leader's log to the other members. */
export class Replication {
  readonly #context: NodeContext;
  #progresses: ReadonlyMap<NodeId, Progress> = new Map();
  #learners: readonly Progress[] = [];

  constructor(context: NodeContext) {
    this.#context = context;
  }

  get all(): Iterable<Progress> {
    return this.#progresses.values();
  }

  of(member: Member): Progress | undefined {
    const progress = this.#progresses.get(member.id);
    return progress !== undefined && sameMember(progress.member, member) ? progress : undefined;
  }

  /** Takes over a new configuration. The leader probes new members to find out what they have. */
  configure({ voters, learners }: Configuration): void {
    const { self, config, log } = this.#context;
    const others = [...voters, ...learners].filter((member) => !sameMember(member, self));
    this.#progresses = new Map(
      others.map((member) => [
        member.id,
        this.of(member) ?? new Progress(member, config, log.last.index + 1),
      ]),
    );
    this.#learners = learners.flatMap((learner) => this.of(learner) ?? []);
    // A promoted learner must lose its limit. The next tick limits the others again.
    for (const progress of this.all) progress.appendsLeft = Number.POSITIVE_INFINITY;
  }

  /**
   * Sends each follower the entries and the commit index that it lacks, within the in-flight
   * limits.
   */
  sendAll(): void {
    for (const progress of this.all) this.sendTo(progress);
  }

  sendTo(progress: Progress): void {
    const { log, commitIndex } = this.#context;
    while (progress.hasCapacity) {
      const hasEntries = progress.nextIndex <= log.last.index;
      const knows = progress.sentCommitIndex >= Math.min(commitIndex, progress.nextIndex - 1);
      if (!hasEntries && knows) return;
      this.#append(progress, true);
    }
  }

  /** `round` as in `ReadRounds`. */
  sendHeartbeats(round: number, to: Iterable<Progress> = this.all): void {
    const { epoch, commitIndex } = this.#context;
    for (const progress of to) {
      progress.hasResponded = false;
      this.#context.send(progress.member, {
        kind: 'heartbeat',
        epoch,
        // Beyond its match index, the follower's log may differ from the leader's.
        commitIndex: Math.min(progress.matchIndex, commitIndex),
        round,
      });
    }
  }

  /**
   * The follower is alive, but messages to it may be lost. The leader sends another append: a
   * follower that has missed earlier entries refuses it. If no more entries may be in flight, the
   * append is empty.
   */
  heardFrom(progress: Progress): void {
    progress.isPaused = false;
    if (progress.transfer !== null || progress.matchIndex >= this.#context.log.last.index) return;
    const before = progress.nextIndex;
    this.sendTo(progress);
    if (progress.state === 'replicate' && progress.nextIndex === before)
      this.#append(progress, false);
  }

  /** True if the response confirms more of the log than the leader knew of. */
  handleResponse(progress: Progress, { matchIndex }: AppendResponse): boolean {
    const isNews = progress.matched(matchIndex);
    const { transfer } = progress;
    const isOverSnapshot = transfer !== null && matchIndex >= this.#context.log.base.index;
    if (isOverSnapshot || progress.state === 'probe') progress.becomeReplicate();
    return isNews;
  }

  refused(progress: Progress, { prevIndex, hint }: AppendRefusal): void {
    const common = this.#context.log.lastAtMost(hint);
    if (progress.refused(prevIndex, common.index)) this.sendTo(progress);
  }

  /** The follower asks for a piece of the snapshot. False if the leader does not expect that. */
  onChunkResponse(progress: Progress, { snapshotIndex, nextOffset }: SnapshotResponse): boolean {
    const { transfer } = progress;
    if (transfer?.snapshot.last.index !== snapshotIndex || transfer.isLoading) return false;
    // A duplicate response: that piece is on its way. The follower may ask for any other piece, as
    // it may have lost the beginning, or have more than this transfer has sent.
    if (nextOffset === transfer.offset) return false;
    this.#load(progress, transfer, nextOffset);
    return true;
  }

  chunkLoaded({ to, snapshotIndex, offset, bytes, isLast }: LoadedChunk): void {
    const progress = this.of(to);
    const transfer = progress?.transfer;
    if (progress === undefined || transfer === null || transfer === undefined) return;
    const isAwaited = transfer.isLoading && transfer.offset === offset;
    if (!isAwaited || transfer.snapshot.last.index !== snapshotIndex) return;
    if (bytes === null) {
      // The leader begins with the newest snapshot when it next hears from the follower.
      progress.becomeProbe();
      progress.isPaused = true;
      return;
    }
    assert(isLast || bytes.length > 0, 'a piece of a snapshot has bytes');
    transfer.isLoading = false;
    const { epoch } = this.#context;
    const { snapshot } = transfer;
    this.#context.send(to, { kind: 'snapshot-chunk', epoch, snapshot, offset, bytes, isLast });
  }

  /**
   * Sends entries again from the last known match on. A snapshot transfer goes on, as the follower
   * asks for each piece.
   */
  unreachable(peer: Member): void {
    const progress = this.of(peer);
    if (progress?.state === 'replicate') progress.becomeProbe();
  }

  reachable(peer: Member): void {
    const progress = this.of(peer);
    if (progress === undefined) return;
    progress.isPaused = false;
    this.sendTo(progress);
  }

  tick(): void {
    this.#renewShares();
    this.#repeatChunks();
  }

  /** A learner that has used up its share gets all entries that have waited in one message. */
  #renewShares(): void {
    const share = Math.ceil(this.#context.config.learnerAppendsMax / this.#learners.length);
    for (const progress of this.#learners) {
      const hasWaited = progress.appendsLeft <= 0;
      progress.appendsLeft = share;
      if (hasWaited) this.sendTo(progress);
    }
  }

  /** Sends a piece of a snapshot again after an election timeout without a response. */
  #repeatChunks(): void {
    for (const progress of this.all) {
      const { transfer } = progress;
      if (transfer === null || transfer.isLoading) continue;
      transfer.ticks++;
      if (transfer.ticks < this.#context.config.electionTicks) continue;
      this.#load(progress, transfer, transfer.offset);
    }
  }

  #append(progress: Progress, withEntries: boolean): void {
    const { log, epoch, commitIndex, config } = this.#context;
    const { nextIndex, member } = progress;
    const prev = log.positionAt(nextIndex - 1);
    if (prev === undefined) {
      const { snapshot } = log;
      assert(snapshot !== null, 'entries that are gone are in a snapshot');
      progress.becomeSnapshot(snapshot);
      this.#load(progress, progress.transfer!, 0);
      return;
    }
    const entries = withEntries ? log.slice(nextIndex, config.messageBytesMax) : [];
    this.#context.send(member, { kind: 'append', epoch, prev, entries, commitIndex });
    progress.sent(entries, Math.min(commitIndex, entries.at(-1)?.index ?? prev.index));
    // Only an append that reaches the end of the log counts, so the limit does not slow a learner
    // that catches up.
    if (progress.nextIndex > log.last.index) progress.appendsLeft--;
  }

  #load({ member }: Progress, transfer: Transfer, offset: number): void {
    transfer.offset = offset;
    transfer.isLoading = true;
    transfer.ticks = 0;
    this.#context.push({
      kind: 'load-chunk',
      to: member,
      snapshot: transfer.snapshot,
      offset,
      bytesMax: this.#context.config.messageBytesMax,
    });
  }
}

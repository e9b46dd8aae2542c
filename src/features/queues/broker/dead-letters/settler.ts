import { nextTurn } from '../../../../base/env/abortable.ts';
import { SerialQueue } from '../../../../base/env/concurrency.ts';
import { ApiError, Errors } from '../../../../base/model/errors.ts';
import type { LeaderEpoch } from '../../../../base/model/ids.ts';
import { errorOf } from '../../../../base/model/refusal.ts';
import type {
  DeadLetterService,
  SettleLettersRequest,
  SettleLettersResponse,
} from '../../../../base/rpc/generated/varve/internal/v1/dead_letters.ts';
import type { Peers } from '../../../../core/broker/peers/peer-services.ts';
import { topicByName } from '../../../../core/metadata/image.ts';
import type { LetterRange } from '../../../../core/metadata/metadata-records.ts';
import {
  joinRanges,
  rangesFrom,
  sharedEndOf,
} from '../../../../core/metadata/settled-dead-letters.ts';
import type { Partition } from '../../../../core/replication/partition.ts';
import { deadLetterOfJob } from '../../rules/dead-letter-ids.ts';
import { deadLetterHeadersAt, walkLog } from '../record-walk.ts';
import {
  awaitMetadata,
  type DeadLetterDeps,
  deadLettersOf,
  queueIn,
  WAIT_MS,
} from './dead-letter-deps.ts';

/**
 * Limits the ranges of redriven or discarded dead letters, which are part of the queue's record in
 * the metadata.
 */
export const MAX_RANGES = 10_000;
const RANGES_PER_NOTE = 1_000;
const MAX_WAITING = 32;

/**
 * Redrives and discards the dead letters of one queue, one request at a time, for one leadership of
 * partition 0 of its redrive topic. Its methods reject with `ApiError`.
 *
 * A dead letter is redriven as soon as its job is committed, for the job names it. The metadata
 * follow, with a checkpoint. So each request first reads the jobs after the checkpoint.
 */
export class Settler {
  readonly leaderEpoch: LeaderEpoch;
  readonly #name: string;
  readonly #partition: Partition;
  readonly #peers: Peers<DeadLetterService>;
  readonly #deps: DeadLetterDeps;
  readonly #serialQueue = new SerialQueue();
  #waiting = 0;

  constructor(
    name: string,
    partition: Partition,
    peers: Peers<DeadLetterService>,
    deps: DeadLetterDeps,
  ) {
    this.leaderEpoch = partition.leaderEpoch;
    this.#name = name;
    this.#partition = partition;
    this.#peers = peers;
    this.#deps = deps;
  }

  /**
   * The metadata may lack the dead letters of the jobs from here on, so retention must keep those.
   */
  get checkpoint(): number {
    const { topicId, log } = this.#partition;
    const last = this.#deps.metadata.image.queues.get(this.#name)?.settled?.checkpoint;
    if (last?.topicId !== topicId) return log.logStartOffset;
    // An unclean election may have truncated the log before it.
    const end = log.leaderEpochs.endOffsetFor(last.leaderEpoch as LeaderEpoch, log.logEndOffset);
    return Math.max(log.logStartOffset, Math.min(last.offset, end?.endOffset ?? 0));
  }

  get isLeading(): boolean {
    return this.#partition.leaderEpoch === this.leaderEpoch;
  }

  /** Whether there are jobs after the checkpoint that no request is about to read. */
  get isBehind(): boolean {
    return (
      this.isLeading &&
      !this.#serialQueue.isBusy &&
      this.checkpoint < this.#partition.log.logEndOffset
    );
  }

  catchUp(): Promise<void> {
    return this.#serialQueue.run(() => this.#catchUp());
  }

  async settle(request: SettleLettersRequest): Promise<SettleLettersResponse> {
    if (this.#waiting >= MAX_WAITING)
      throw new ApiError(Errors.BROKER_OVERLOADED, `too many redrives of ${this.#name} wait`);
    this.#waiting++;
    return await this.#serialQueue.run(() => this.#settle(request)).finally(() => this.#waiting--);
  }

  async #settle({ place, ids, discards }: SettleLettersRequest): Promise<SettleLettersResponse> {
    const { metadata, replicas } = this.#deps;
    await this.#catchUp();
    const { image } = metadata;
    const topic = deadLettersOf(image, this.#name);
    const { partition, topicId } = place!;
    // The caller's rights were checked for that topic.
    if (topic.topicId !== topicId)
      throw new ApiError(Errors.NOT_LEADER_OR_FOLLOWER, 'the dead letters have another topic');
    const { ranges, jobs, decided, eraseMarkers, start } = await this.#peers
      .atLeader(topic, partition)
      .findLetters({
        place: { ...place!, position: image.position },
        ids,
        fence: discards ? undefined : replicas.image.removedTopics.last,
      });
    const known = queueIn(image, this.#name).settled?.ranges ?? [];
    const { length } = rangesFrom(joinRanges([...known, ...ranges]), topic, [
      { partition, offset: start },
    ]);
    if (length > Math.max(MAX_RANGES, known.length)) {
      const detail = `queue ${this.#name} remembers at most ${MAX_RANGES} runs of redriven or discarded letters behind those that wait; redrive or discard the oldest dead letters first`;
      throw new ApiError(Errors.POLICY_VIOLATION, detail);
    }
    if (jobs.length > 0) this.#append(jobs);
    await this.#note(ranges, await this.#committedEnd(), [partition]);
    return { count: ranges.length, decided, eraseMarkers, position: metadata.image.position };
  }

  async #catchUp(): Promise<void> {
    // A job whose append has timed out, here or at an earlier leader, may still be committed.
    const end = await this.#committedEnd();
    await awaitMetadata(this.#deps);
    const { log } = this.#partition;
    this.#checkLeading();
    const from = this.checkpoint;
    const pause = () => nextTurn(this.#deps.timers).then(() => this.#checkLeading());
    let ranges: LetterRange[] = [];
    for await (const { walk } of walkLog(log, { from, to: end, pause })) {
      for (const cursor of walk.records(from)) {
        const deadLetter = deadLetterOfJob(deadLetterHeadersAt(cursor));
        if (deadLetter !== undefined && cursor.offset < end) ranges.push(deadLetter);
      }
      ranges = joinRanges(ranges);
      if (ranges.length >= RANGES_PER_NOTE && walk.nextOffset < end)
        await this.#note(ranges.splice(0), walk.nextOffset);
    }
    if (from < end) await this.#note(ranges, end);
    // The response of the controller does not wait long for the metadata of this broker.
    if (this.checkpoint < end) await awaitMetadata(this.#deps);
    this.#checkLeading();
  }

  #append(jobs: Uint8Array): void {
    const { redriveFence, replicas } = this.#deps;
    // The leadership may have ended, and a purge may have begun, since the dead letters were read.
    this.#checkLeading();
    const refusal = redriveFence.refusal(replicas.image, jobs, 'broker');
    // The client repeats its call after this error, and that reads the dead letters again.
    if (refusal !== null) throw new ApiError(Errors.NOT_ENOUGH_REPLICAS, refusal.detail);
    // The log keeps the bytes, and wants no `Buffer`.
    const outcome = this.#partition.append(new Uint8Array(jobs), 'client');
    if (!outcome.ok) throw errorOf(outcome);
  }

  async #committedEnd(): Promise<number> {
    this.#checkLeading();
    const offset = this.#partition.log.logEndOffset;
    const deadlineMs = this.#deps.clock.monotonicMs() + WAIT_MS;
    await new Promise<void>((resolve, reject) =>
      this.#partition.whenSafe('all', {
        offset,
        deadlineMs,
        settle: (error) => (error === null ? resolve() : reject(new ApiError(error))),
      }),
    );
    return offset;
  }

  /**
   * Deletes what the logs of these dead letters can, and stores the rest in the metadata.
   *
   * @param offset the new checkpoint
   * @param needed the partitions that must have deleted their dead letters for the call to succeed
   */
  async #note(
    deadLetters: readonly LetterRange[],
    offset: number,
    needed: readonly number[] = [],
  ): Promise<void> {
    const { controller, metadata } = this.#deps;
    const { image } = metadata;
    const [queue, ranges] = [this.#name, joinRanges(deadLetters)];
    const topic = topicByName(image, queueIn(image, queue).deadLetters);
    const topicId = topic?.topicId ?? '';
    const own = ranges.filter(
      (each) => topic && sharedEndOf(topic, each.topicId, each.partition) > 0,
    );
    const starts = [];
    let failure: ApiError | undefined;
    for (const partition of topic
      ? new Set([...needed, ...own.map((each) => each.partition)])
      : []) {
      try {
        const place = { queue, topicId, partition, position: image.position };
        const { start } = await this.#peers
          .atLeader(topic!, partition)
          .trimLetters({ place, ranges });
        starts.push({ partition, offset: start });
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        if (needed.includes(partition)) failure = error;
      }
    }
    const { leaderEpoch } = this;
    const redriveTopicId = this.#partition.topicId;
    await controller.noteSettledLetters({
      queue,
      redriveTopicId,
      leaderEpoch,
      offset,
      ranges,
      topicId,
      starts,
    });
    if (failure !== undefined) throw failure;
  }

  #checkLeading(): void {
    if (!this.isLeading)
      throw new ApiError(Errors.NOT_LEADER_OR_FOLLOWER, 'the redriven jobs have a new leader');
  }
}

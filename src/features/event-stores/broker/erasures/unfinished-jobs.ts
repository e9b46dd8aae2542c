import { delay, nextTurn } from '../../../../base/env/abortable.ts';
import type { Clock, Timers } from '../../../../base/env/ports.ts';
import { ApiError, Errors } from '../../../../base/model/errors.ts';
import type { TopicPartition } from '../../../../base/model/ids.ts';
import type {
  FindKeyJobsRequest,
  FindKeyJobsResponse,
  KeyJob,
} from '../../../../base/rpc/generated/varve/internal/v1/erasure.ts';
import type { QueueJobs } from '../../../../base/rpc/generated/varve/v1/key.ts';
import type { ClientReads } from '../../../../core/broker/limits/client-reads.ts';
import {
  type MetadataImage,
  type TopicImage,
  topicByName,
} from '../../../../core/metadata/image.ts';
import { type QueueImage, redriveTopicOf } from '../../../../core/metadata/queues.ts';
import { linkOf } from '../../../../core/metadata/store-copies.ts';
import type { DeadLetters } from '../../../queues/broker/dead-letters/dead-letters.ts';
import { listJobs } from '../../../queues/broker/job-list.ts';
import type { QueuePartition } from '../../../queues/broker/queue-partition.ts';
import type { Queues } from '../../../queues/broker/queues.ts';
import { keyHashOf } from '../../../queues/rules/busy-key.ts';
import { newJob } from '../../../queues/rules/job-chunks.ts';
import { jobMatcherOf } from '../../../queues/rules/job-filter.ts';
import type { Erasures } from './erasures.ts';

const PAGE = 1_000;
const RETRY_MS = 100;

export interface JobSearchDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly replicas: { readonly image: MetadataImage };
  readonly queues: Queues;
  readonly deadLetters: DeadLetters;
  readonly erasures: Erasures;
}

/** The events that a marker would erase, in a partition that this broker leads. */
export interface KeyEvents {
  readonly store: TopicImage;
  readonly partition: number;
  readonly key: Uint8Array;
  /** The offset of the key's last marker, or -1. */
  readonly erasedTo: number;
  /** The offsets of the next events from this one on; none at the end. */
  page(from: number): Promise<number[]>;
}

type State = 'waiting' | 'running' | 'delayed' | 'dead';

/** Finds the unfinished jobs that one queue has for the events of one key. */
export class JobSearch {
  readonly #deps: JobSearchDeps;
  readonly #queue: QueueImage;
  readonly #place: TopicPartition;
  readonly #signal: AbortSignal;
  /** By the offset of the event, so that a job counts once if it moves during the search. */
  readonly #found = new Map<number, string>();
  #isComplete = false;
  /** The key may have jobs in a store that this one was copied from, which no erasure here drops. */
  #hasSourceJobs = false;

  /** @param place the partition of the events */
  constructor(deps: JobSearchDeps, queue: QueueImage, place: TopicPartition, signal: AbortSignal) {
    this.#place = place;
    this.#deps = deps;
    this.#queue = queue;
    this.#signal = signal;
  }

  /** What it has found so far. */
  get counts(): QueueJobs {
    const counts = { waiting: 0, running: 0, delayed: 0, dead: 0 };
    const queue = this.#queue.name;
    const { erasingJobs } = this.#deps.erasures;
    for (const [offset, state] of this.#found)
      if (state !== 'running' || !erasingJobs.has(this.#place, { queue, offset }))
        counts[state as State]++;
    return { queue, ...counts, isComplete: this.#isComplete };
  }

  /** Retries until the signal aborts, as a new leader needs a moment to load its jobs. */
  async run(events: KeyEvents): Promise<void> {
    // Until a queue gets the copy of its store, no leader of the copy knows its jobs.
    if (!this.#queue.topics.includes(events.store.name)) return;
    const signal = this.#signal;
    while (!signal.aborted) {
      try {
        await this.#searchStore(events);
        // A job enters its next place before it leaves the last, so the search follows its way. The
        // second search of the dead letters reads only those that are new.
        const { name, deadLetters } = this.#queue;
        const positions = await this.#searchCopies(deadLetters, events);
        await this.#searchCopies(redriveTopicOf(name), events);
        await this.#searchCopies(deadLetters, events, positions);
        this.#isComplete = !signal.aborted && !this.#hasSourceJobs;
        return;
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        await delay(RETRY_MS, this.#deps.timers, signal).catch(() => {});
      }
    }
  }

  async #searchStore({ store, partition: index, key, page }: KeyEvents): Promise<void> {
    const { queues, timers } = this.#deps;
    const place = { queue: this.#queue.name, topic: store.name, partition: index };
    const partition = queues.viewAt(place);
    this.#hasSourceJobs ||= partition.mayHaveSourceJobs(keyHashOf(key));
    for (let from = partition.jobs.startOffset; !this.#signal.aborted;) {
      const offsets = await page(from);
      if (offsets.length === 0) return;
      await this.#classify(queues.viewAt(place), offsets);
      from = offsets.at(-1)! + 1;
      await nextTurn(timers);
    }
  }

  async #classify(partition: QueuePartition, all: readonly number[]): Promise<void> {
    const { jobs, records } = partition;
    partition.demandBlocked();
    const offsets = new Set(all.filter((offset) => !jobs.drops.has(offset)));
    for (const ofKey of jobs.blocked())
      for (const offset of ofKey) if (offsets.has(offset)) this.#found.set(offset, 'waiting');
    const nowMs = this.#deps.queues.nowMs();
    for (const job of [...offsets].flatMap((offset) => jobs.jobAt(offset) ?? []))
      this.#found.set(
        job.offset,
        job.fatalError === undefined ? stateOf(job.isRunning, job.dueMs > nowMs) : 'dead',
      );
    const unread = [...offsets].filter((offset) => offset >= jobs.nextOffset);
    const matches = jobMatcherOf(this.#queue, partition.source.topicPartition);
    if (matches === undefined) {
      for (const offset of unread) this.#found.set(offset, 'waiting');
      return;
    }
    for (
      let left = unread.map((offset) => newJob(offset, undefined));
      left.length > 0 && !this.#signal.aborted;
    ) {
      const read = await records.find(left);
      for (const { job, record } of read.offers) {
        const headers = record.headers.map(({ key, value = null }) => ({ key, value }));
        if (matches({ key: record.key ?? null, headers }, job.offset))
          this.#found.set(job.offset, 'waiting');
      }
      left = read.unread;
    }
  }

  /** Takes and returns the offset in each partition at which a search goes on. */
  async #searchCopies(
    name: string,
    { store, key, erasedTo }: KeyEvents,
    positions: number[] = [],
  ): Promise<number[]> {
    const { replicas, erasures } = this.#deps;
    const topic = topicByName(replicas.image, name);
    if (topic === undefined) return positions;
    const stores = [store.name, ...(store.formerNames ?? [])];
    const link = linkOf(replicas.image, store);
    // Dead letters outlive their store, so any topic that the queue has left may have been a source.
    const mayBeSource = (origin: string): boolean =>
      link !== undefined &&
      !stores.includes(origin) &&
      (origin === link.source?.name ||
        !this.#queue.topics.includes(origin) ||
        !topicByName(replicas.image, origin));
    const request = { queue: this.#queue.name, topic: name, topicId: topic.topicId, key };
    for (const partition of topic.partitions.keys())
      for (let hasMore = true; hasMore && !this.#signal.aborted;) {
        const from = positions[partition] ?? 0;
        const page = await erasures.peers
          .atLeader(topic, partition)
          .findKeyJobs({ ...request, partition, from, position: replicas.image.position });
        for (const job of page.jobs)
          if (stores.includes(job.topic) && job.offset > erasedTo)
            this.#found.set(job.offset, job.state);
        this.#hasSourceJobs ||= page.jobs.some((job) => mayBeSource(job.topic));
        positions[partition] = page.next;
        hasMore = page.hasMore;
        if (hasMore) await nextTurn(this.#deps.timers);
      }
    return positions;
  }
}

const stateOf = (isRunning: boolean, isDelayed: boolean): State =>
  isRunning ? 'running' : isDelayed ? 'delayed' : 'waiting';

/** Searches one page of the dead letters or redriven jobs that this broker leads. */
export async function findKeyJobs(
  {
    queues,
    deadLetters,
    listings,
  }: Pick<JobSearchDeps, 'queues' | 'deadLetters'> & { readonly listings: ClientReads },
  { key, from, ...place }: FindKeyJobsRequest,
): Promise<FindKeyJobsResponse> {
  const hasKey = (job: { readonly key?: Uint8Array | undefined }): boolean =>
    job.key !== undefined && Buffer.compare(job.key, key) === 0;
  if (place.topic !== redriveTopicOf(place.queue)) {
    const query = { place, from, to: Number.MAX_SAFE_INTEGER, limit: PAGE, onlyIds: false };
    const { letters, next, end } = await deadLetters.service.listLetters(query);
    const jobs = letters
      .filter(hasKey)
      .map(({ topic, offset }): KeyJob => ({ topic, offset, state: 'dead' }));
    return { jobs, next: Math.min(next, end), hasMore: next < end };
  }
  const query = { state: 'JOB_STATE_UNSPECIFIED', fromOffset: from, limit: PAGE } as const;
  const { jobs, nextOffset } = await listings.run(async () => {
    const partition = queues.viewAt(place);
    // A deposed leader would not know the newest redrives.
    if (!(await partition.source.isConfirmedLeader()))
      throw new ApiError(Errors.NOT_LEADER_OR_FOLLOWER);
    return await listJobs(partition, [], query, queues.nowMs());
  });
  return {
    jobs: jobs.filter(hasKey).map(({ topic, offset, state, dueMs }) => ({
      topic,
      offset,
      state: stateOf(state === 'JOB_STATE_RUNNING', dueMs !== undefined),
    })),
    next: nextOffset ?? from,
    hasMore: nextOffset !== undefined,
  };
}

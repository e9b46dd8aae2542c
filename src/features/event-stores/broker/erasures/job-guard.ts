import { isDeepStrictEqual } from 'node:util';
import { delay } from '../../../../base/env/abortable.ts';
import { mapLimited } from '../../../../base/env/concurrency.ts';
import { ApiError, Errors, UNFINISHED_JOBS } from '../../../../base/model/errors.ts';
import { KEPT_JOBS_LEVEL } from '../../../../base/model/features.ts';
import { errorOf, refuse } from '../../../../base/model/refusal.ts';
import { JOB_STATES, jobCount, unfinishedText } from '../../../../base/model/unfinished-jobs.ts';
import type { KeyAppend, QueueJobs } from '../../../../base/rpc/generated/varve/v1/key.ts';
import { offsetOf, type Pointer, pointerTo } from '../../../../core/log/derived/keys/entries.ts';
import { metadataLevel, topicByName } from '../../../../core/metadata/image.ts';
import type { QueueImage } from '../../../../core/metadata/queues.ts';
import { cutoverOf } from '../../../../core/metadata/store-copies.ts';
import type { AppendGuard } from '../append-to-keys.ts';
import type { ErasedKeys } from '../erasure.ts';
import type { KeyedPartition } from '../keyed-partition.ts';
import { JobSearch, type JobSearchDeps, type KeyEvents } from './unfinished-jobs.ts';

/** An erasure may be a legal duty, so a queue that cannot be searched delays it only this long. */
const SEARCH_MS = 2_000;
/** A key that gets new events during each search must not starve its erasure either. */
const MAX_SEARCHES = 3;
const SEARCHES_AT_A_TIME = 16;
const EVENTS_AT_A_TIME = 10_000;
/** Each key has a search of its own, and all must end within `SEARCH_MS`. */
const MAX_KEYS = 100;

const OWN_EVENTS = refuse(
  'POLICY_VIOLATION',
  'a marker erases an event of the same write, whose job could never run; write the marker after that event is stored',
);

const TOO_MANY_KEYS = refuse(
  'POLICY_VIOLATION',
  `while a queue reads the store, one write may erase at most ${MAX_KEYS} keys; send smaller batches`,
);

const NO_JOBS = { waiting: 0, running: 0, delayed: 0, dead: 0 };

/** A write with erase markers. */
export type MarkerWrite = Pick<KeyAppend, 'topic' | 'partition' | 'ifFinished' | 'callingJob'>;

/** Counts the jobs that the erase markers of a write will drop, and refuses it unless that is meant. */
export class JobGuard implements AppendGuard {
  readonly keys: readonly Uint8Array[];
  readonly #deps: JobSearchDeps;
  readonly #write: MarkerWrite;
  readonly #hasOwnEvents: boolean;
  readonly #ifFinished: boolean;
  readonly #shows: (queue: string) => boolean;
  readonly #queues: readonly QueueImage[];
  #deadlineMs: number | undefined;
  #searches = 0;
  /** The newest record of each key that the counts cover. */
  #counted: readonly Pointer[] | undefined;
  #counts: QueueJobs[];

  /** @param shows whether the caller may know the name of a queue */
  constructor(
    deps: JobSearchDeps,
    write: MarkerWrite,
    erased: ErasedKeys,
    shows: (queue: string) => boolean,
  ) {
    const { image } = deps.replicas;
    const { topic, callingJob } = write;
    this.keys = erased.keys;
    this.#hasOwnEvents = erased.hasOwnEvents;
    this.#deps = deps;
    this.#write = write;
    // Nodes and clients of 0.5.0 cannot send false.
    this.#ifFinished = write.ifFinished ?? metadataLevel(image) >= KEPT_JOBS_LEVEL;
    this.#shows = shows;
    const isCopy = cutoverOf(topicByName(image, topic)) !== undefined;
    this.#queues = [...image.queues.values()].filter(
      ({ topics, copies }) => topics.includes(topic) || (isCopy && copies?.includes(topic)),
    );
    // This is the report for a retry whose marker is stored: its jobs can no longer be counted.
    const none = { ...NO_JOBS, isComplete: this.#ifFinished };
    this.#counts = this.#queues.map(({ name }) => ({ queue: name, ...none }));
    if (callingJob !== undefined) deps.erasures.erasingJobs.add(write, callingJob);
  }

  get mayRefuse(): boolean {
    return this.#ifFinished && this.#queues.length > 0;
  }

  get report(): QueueJobs[] {
    return this.#counts
      .map((each) => (this.#hasOwnEvents ? { ...each, isComplete: false } : each))
      .filter((each) => !each.isComplete || jobCount(each) > 0)
      .map((each) => (this.#shows(each.queue) ? each : { ...each, queue: '' }));
  }

  check(keyed: KeyedPartition, newest: readonly Pointer[]): Promise<void> | undefined {
    if (this.#hasOwnEvents && this.mayRefuse) throw errorOf(OWN_EVENTS);
    if (this.mayRefuse && newest.filter((pointer) => pointer >= 0).length > MAX_KEYS)
      throw errorOf(TOO_MANY_KEYS);
    if (this.#queues.length === 0) return undefined;
    if (newest.every((pointer) => pointer < 0)) this.#counts = this.#sum([]);
    else if (!isDeepStrictEqual(newest, this.#counted)) {
      const nowMs = this.#deps.clock.monotonicMs();
      this.#deadlineMs ??= nowMs + SEARCH_MS;
      if (this.#searches++ < MAX_SEARCHES && nowMs < this.#deadlineMs)
        return this.#count(keyed, newest, this.#deadlineMs - nowMs);
      this.#counts = this.#counts.map((each) => ({ ...each, isComplete: false }));
    }
    if (!this.#ifFinished || this.report.length === 0) return undefined;
    const detail = `nothing was erased, as the key has unfinished jobs: ${unfinishedText(this.report)}. Try again when they are finished, dropped or discarded, or give them up with \`ifFinished: false\` (--no-if-finished)`;
    const { topic } = this.#write;
    const advice = this.#queues.every(({ topics }) => topics.includes(topic))
      ? ''
      : `. A queue that has yet to move to this copy cannot be counted; run "varve queue alter" with --add-topic ${topic}`;
    throw new ApiError(UNFINISHED_JOBS, detail + advice);
  }

  async #count(
    keyed: KeyedPartition,
    newest: readonly Pointer[],
    timeoutMs: number,
  ): Promise<void> {
    await keyed.committed(offsetOf(newest.reduce((a, b) => Math.max(a, b))));
    const ended = new AbortController();
    const searches = newest.flatMap((pointer, at) => {
      if (pointer < 0) return [];
      let events: Promise<KeyEvents> | undefined;
      return this.#queues.map((queue) => ({
        search: new JobSearch(this.#deps, queue, this.#write, ended.signal),
        eventsOf: () => (events ??= this.#eventsOf(keyed, this.keys[at]!, pointer)),
      }));
    });
    await Promise.race([
      mapLimited(searches, SEARCHES_AT_A_TIME, async ({ search, eventsOf }) => {
        if (!ended.signal.aborted) await search.run(await eventsOf());
      }),
      delay(timeoutMs, this.#deps.timers, ended.signal),
    ]).finally(() => ended.abort());
    this.#counts = this.#sum(searches.map(({ search }) => search.counts));
    this.#counted = newest;
  }

  /** Adds up the counts of all keys for each queue. */
  #sum(counts: readonly QueueJobs[]): QueueJobs[] {
    const byQueue = Map.groupBy(counts, ({ queue }) => queue);
    return this.#queues.map(({ name: queue }) => {
      const ofKeys = byQueue.get(queue) ?? [];
      const sums = { ...NO_JOBS };
      for (const each of ofKeys) for (const state of JOB_STATES) sums[state] += each[state];
      return { queue, ...sums, isComplete: ofKeys.every(({ isComplete }) => isComplete) };
    });
  }

  async #eventsOf(keyed: KeyedPartition, key: Uint8Array, newest: Pointer): Promise<KeyEvents> {
    const { replicas, erasures } = this.#deps;
    const store = replicas.image.topics.get(keyed.partition.topicId);
    if (store === undefined) throw new ApiError(Errors.NOT_LEADER_OR_FOLLOWER);
    const [erasedTo = -1] = await erasures.markersIn(keyed.partition, [key]);
    const page = async (first: number): Promise<number[]> => {
      const tables = await keyed.tables();
      const [from, to] = [
        pointerTo(Math.max(first, erasedTo + 1)),
        pointerTo(offsetOf(newest) + 1),
      ];
      const range = { from, to, isBackwards: false, limit: EVENTS_AT_A_TIME };
      const found = await tables.find(tables.hashOfKey(key), range);
      if (found === undefined) throw new ApiError(Errors.KEY_INDEX_LOADING);
      return found.map(offsetOf);
    };
    return { store, partition: this.#write.partition, key, erasedTo, page };
  }
}

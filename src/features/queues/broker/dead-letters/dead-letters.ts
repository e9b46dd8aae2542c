import { delay } from '../../../../base/env/abortable.ts';
import { ApiError, Errors } from '../../../../base/model/errors.ts';
import type {
  DeadLetterService,
  LetterPlace,
  TrimLettersRequest,
  TrimLettersResponse,
} from '../../../../base/rpc/generated/varve/internal/v1/dead_letters.ts';
import { type MethodsOf, reflectedMethods } from '../../../../base/rpc/protobuf/proto-codec.ts';
import { ClientReads } from '../../../../core/broker/limits/client-reads.ts';
import { deleteRecords } from '../../../../core/broker/offsets/offsets.ts';
import { budgetOf, Peers } from '../../../../core/broker/peers/peer-services.ts';
import type { TopicListener } from '../../../../core/broker/topics/topic-listeners.ts';
import { topicByName, topicState } from '../../../../core/metadata/image.ts';
import { queueOfRedriveTopic, redriveTopicOf } from '../../../../core/metadata/queues.ts';
import type { Partition } from '../../../../core/replication/partition.ts';
import { DeadLetterCalls } from './dead-letter-calls.ts';
import {
  awaitMetadata,
  type DeadLetterDeps,
  deadLettersOf,
  queueIn,
  WAIT_MS,
} from './dead-letter-deps.ts';
import { DeadLetterLog, PAGE_BYTES } from './dead-letter-log.ts';
import { Settler } from './settler.ts';

/** Each id and each range of dead letters is a field. */
export const deadLetterPeerMethods: MethodsOf<DeadLetterService> = reflectedMethods(
  'varve/internal/v1/dead_letters.proto',
  { ...budgetOf(1, 4), maxFields: 10_000 },
);

const BETWEEN_ATTEMPTS_MS = 1_000;

/** What a broker does for the dead letters and redrive topics that it leads. */
export class DeadLetters implements TopicListener {
  readonly service: DeadLetterService;
  readonly calls: DeadLetterCalls;
  readonly #deps: DeadLetterDeps;
  readonly #peers: Peers<DeadLetterService>;
  /** Listings, redrives and erasures all read pages, and each may come from many clients at once. */
  readonly #pages: ClientReads;
  readonly #settlers = new WeakMap<Partition, Settler>();
  readonly #catchingUp = new Set<Settler>();
  readonly #stopping = new AbortController();

  constructor(deps: DeadLetterDeps) {
    this.#deps = deps;
    this.#pages = new ClientReads(4 * PAGE_BYTES, deps.memory, deps);
    this.service = {
      settleLetters: async (request) => {
        const { queue, position } = request.place!;
        await awaitMetadata(deps, position);
        const settler = this.#settlerOf(deps.replicas.partition(redriveTopicOf(queue), 0));
        if (settler === undefined) throw notLeader(redriveTopicOf(queue), 0);
        // A request that fails may leave jobs after the checkpoint.
        return await settler.settle(request).finally(() => this.#catchUp(settler));
      },
      listLetters: (request) => this.#read(request.place!, (log) => log.list(request)),
      countLetters: ({ place }) => this.#read(place!, (log) => log.count()),
      findLetters: (request) =>
        this.#read(request.place!, (log) => log.find(request, deps.clock.wallMs())),
      trimLetters: (request) => this.#trim(request),
    };
    this.#peers = new Peers(deadLetterPeerMethods, this.service, deps);
    this.calls = new DeadLetterCalls(this.#peers, deps);
  }

  follow(queues: ReadonlySet<string>): void {
    for (const name of queues) this.#follow(this.#deps.replicas.partition(redriveTopicOf(name), 0));
  }

  retainedFrom(partition: Partition): number {
    return this.#follow(partition)?.checkpoint ?? Number.POSITIVE_INFINITY;
  }

  stop(): void {
    this.#stopping.abort();
  }

  #follow(partition: Partition | undefined): Settler | undefined {
    const settler = this.#settlerOf(partition);
    if (settler !== undefined) this.#catchUp(settler);
    return settler;
  }

  /** Undefined unless this broker leads it as partition 0 of a redrive topic. */
  #settlerOf(partition: Partition | undefined): Settler | undefined {
    if (!partition?.isLed || partition.topicPartition.partition !== 0) return undefined;
    const { image } = this.#deps.replicas;
    const { topic } = partition.topicPartition;
    const name = queueOfRedriveTopic(topic);
    if (name === undefined || !image.queues.has(name)) return undefined;
    if (topicState(topicByName(image, topic)) === 'restoring') return undefined;
    if (!this.#settlers.get(partition)?.isLeading)
      this.#settlers.set(partition, new Settler(name, partition, this.#peers, this.#deps));
    return this.#settlers.get(partition);
  }

  /** Finishes a redrive that was interrupted, without waiting for the next one. */
  #catchUp(settler: Settler): void {
    if (!settler.isBehind || this.#catchingUp.has(settler)) return;
    const { background, timers } = this.#deps;
    const { signal } = this.#stopping;
    const repeat = async (): Promise<void> => {
      while (settler.isBehind && !signal.aborted) {
        await settler.catchUp().catch((error: unknown) => {
          if (!(error instanceof ApiError) && settler.isLeading) throw error;
        });
        if (settler.isBehind) await delay(BETWEEN_ATTEMPTS_MS, timers, signal).catch(() => {});
      }
    };
    this.#catchingUp.add(settler);
    background(
      'note the redriven dead letters',
      repeat().finally(() => this.#catchingUp.delete(settler)),
    );
  }

  async #read<T>(
    { queue, topicId, partition: index, position }: LetterPlace,
    read: (log: DeadLetterLog) => Promise<T>,
  ): Promise<T> {
    const image = await awaitMetadata(this.#deps, position);
    const topic = deadLettersOf(image, queue);
    const partition = this.#deps.replicas.partition(topic.name, index);
    // A deposed leader could take a dead letter for missing.
    const isLed = partition?.topicId === topicId && (await partition.isConfirmedLeader());
    if (!isLed || topic.topicId !== topicId) throw notLeader(topic.name, index);
    const log = new DeadLetterLog(queueIn(image, queue), topic, partition);
    return await this.#pages.run(() => read(log));
  }

  async #trim({ place, ranges }: TrimLettersRequest): Promise<TrimLettersResponse> {
    const { lookup, clock, metadata } = this.#deps;
    const { queue, topicId, partition } = place!;
    const start = await this.#read(place!, (log) => log.startWithout(ranges));
    // The name may have passed to another topic during the read.
    const topic = deadLettersOf(metadata.image, queue);
    if (topic.topicId !== topicId) throw notLeader(topic.name, partition);
    const deadlineMs = clock.monotonicMs() + WAIT_MS;
    const { error, detail } = await deleteRecords(lookup, topic.name, partition, start, deadlineMs);
    if (error !== Errors.NONE) throw new ApiError(error, detail);
    return { start };
  }
}

const notLeader = (topic: string, partition: number): ApiError =>
  new ApiError(Errors.NOT_LEADER_OR_FOLLOWER, `the leader of ${topic}-${partition} changes`);

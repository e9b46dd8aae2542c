import { ApiError, Errors } from '../../../../base/model/errors.ts';
import type { NodeId, TopicId } from '../../../../base/model/ids.ts';
import type { CheckErasedRequest } from '../../../../base/rpc/generated/varve/internal/v1/erasure.ts';
import type { TopicListener } from '../../../../core/broker/topics/topic-listeners.ts';
import type { Log } from '../../../../core/log/log.ts';
import {
  type MetadataImage,
  type TopicImage,
  topicState,
} from '../../../../core/metadata/image.ts';
import { isOnline } from '../../../../core/metadata/partition-health.ts';
import { hasDeadLetters, queueOfRedriveTopic } from '../../../../core/metadata/queues.ts';
import { erasesCopies } from '../../../queues/rules/origin.ts';
import { ErasedDeadLetters } from './erased-dead-letters.ts';
import { ErasureSchedule, type ErasureScheduleDeps } from './erasure-schedule.ts';
import { awaitsRestore, type Erasures } from './erasures.ts';
import type { RedriveFence } from './redrive-fence.ts';

interface Pass {
  /** As they were when it began. */
  readonly topics: MetadataImage['topics'];
  readonly endOffset: number;
  readonly wasInSync: boolean;
  readonly search: ErasedDeadLetters;
}

export interface DeadLetterEraserDeps extends ErasureScheduleDeps {
  readonly nodeId: NodeId;
  readonly erasures: Erasures;
  readonly redriveFence: RedriveFence;
}

/**
 * Removes erased events, and the old values of tables, from this broker's replicas of dead letters and redriven jobs. A pass reads
 * a whole log, and asks the stores about its records. So nothing is stored about the work that is
 * due, and a broker that was down catches up with its first pass.
 */
export class DeadLetterEraser implements TopicListener {
  readonly #deps: DeadLetterEraserDeps;
  readonly #schedule: ErasureSchedule;
  /** The last pass that has read and rewritten all of a log. */
  readonly #passes = new WeakMap<Log, Pass>();

  constructor(deps: DeadLetterEraserDeps) {
    this.#deps = deps;
    this.#schedule = new ErasureSchedule(deps, {
      name: 'dead letters',
      logs: () => this.#logs(),
      pass: (log, signal) => this.#pass(log, signal),
      // A replica may have copied erased events while it caught up.
      isDueEarly: (log) => this.#passes.get(log)?.wasInSync === false && this.#isInSync(log),
    });
  }

  follow(): void {
    this.#schedule.start();
  }

  onDeleted(topic: TopicImage): void {
    this.#hasten(topic);
  }

  onRestored(topic: TopicImage): void {
    this.#hasten(topic);
  }

  stop(): void {
    this.#schedule.stop();
  }

  /**
   * @throws ApiError unless each log has had a pass that the store has answered since its deletion
   */
  checkErased(request: CheckErasedRequest): void {
    const { nodeId, logs, replicas } = this.#deps;
    const { image } = replicas;
    for (const { name: topic, partitions } of [...image.topics.values()].filter(hasDeadLetters))
      for (const [partition, { replicas: nodeIds }] of partitions.entries()) {
        if (!nodeIds.includes(nodeId)) continue;
        const isOneDown = nodeIds.some((id) => !isOnline(image, id));
        const log = logs.log({ topic, partition });
        if (log !== undefined) this.#repeatIfGrown(log);
        if (this.#isDone(log, request, isOneDown)) continue;
        this.#schedule.beginCheck();
        throw new ApiError(Errors.REQUEST_TIMED_OUT, `${topic}-${partition} is not done`);
      }
    this.#deps.redriveFence.close(request.topicId);
  }

  /** A redrive, or a replica that catches up, may write dead letters that others have removed. */
  #repeatIfGrown(log: Log): void {
    const pass = this.#passes.get(log);
    if (pass === undefined || pass.endOffset === log.logEndOffset) return;
    if (pass.wasInSync && queueOfRedriveTopic(log.topicPartition.topic) === undefined) return;
    this.#passes.delete(log);
    this.#schedule.hasten();
  }

  #isDone(
    log: Log | undefined,
    { topicId, deletedAtMs }: CheckErasedRequest,
    isOneDown: boolean,
  ): boolean {
    if (log?.logEndOffset === 0) return true;
    const pass = log && this.#passes.get(log);
    const store = pass?.topics.get(topicId as TopicId);
    if (pass === undefined || store?.deletion?.deletedAtMs !== deletedAtMs) return false;
    // A replica that is down may have what this one has removed, and could lead before its first
    // pass.
    if (isOneDown && pass.search.hasGaps) return false;
    return store.formerNames!.every((name) => pass.search.hasHeardFrom(name));
  }

  #hasten(topic: TopicImage): void {
    if (erasesCopies(topic) || hasDeadLetters(topic)) this.#schedule.hasten();
  }

  #logs(): Log[] {
    const { logs, replicas } = this.#deps;
    // A deleted topic may come back when the store is gone.
    return [...logs.logs()].filter(
      (log) =>
        log.config.hasDeadLetters &&
        log.logEndOffset > 0 &&
        !awaitsRestore(replicas.image, replicas.image.topics.get(log.topicId)),
    );
  }

  #isInSync({ topicId, topicPartition }: Log): boolean {
    const { nodeId, replicas } = this.#deps;
    const partition = replicas.image.topics.get(topicId)?.partitions[topicPartition.partition];
    return partition?.isr.includes(nodeId) ?? false;
  }

  async #pass(log: Log, signal: AbortSignal): Promise<string | undefined> {
    const { logs, replicas } = this.#deps;
    const { topics } = replicas.image;
    const endOffset = log.logEndOffset;
    const wasInSync = this.#isInSync(log);
    const search = new ErasedDeadLetters(log, this.#deps, signal);
    const isDone = await logs.cleaner.removeRecords(log, (pace) => search.run(pace));
    if (isDone && search.isComplete)
      this.#passes.set(log, { topics, endOffset, wasInSync, search });
    if (search.failure !== undefined) return search.failure.message;
    return isDone ? undefined : 'the cleaner could not rewrite the log';
  }

  /** The markers go with their store. The reason names no topic, as it may be another team's. */
  async purgeBlocker(store: TopicImage): Promise<string | undefined> {
    if (!erasesCopies(store)) return undefined;
    const { replicas, erasures } = this.#deps;
    const { image } = replicas;
    const { topics } = image;
    const deadLetters = [...topics.values()].filter(hasDeadLetters);
    const partitions = deadLetters.flatMap((topic) => topic.partitions);
    // Another request may have purged it meanwhile.
    if (partitions.length === 0 || !topics.has(store.topicId)) return undefined;
    const unchecked = 'dead letters may still have its erased events';
    if (store.deletion === undefined) return unchecked;
    if (deadLetters.some((topic) => topicState(topic) === 'restoring'))
      return `${unchecked}, as some are being restored; finish that restore, or delete its topic`;
    if (partitions.some(({ leader }) => leader === null))
      return `${unchecked}, as one of their partitions has no leader`;
    const request = { topicId: store.topicId, deletedAtMs: store.deletion.deletedAtMs };
    const all = [...new Set(partitions.flatMap((each) => each.replicas))];
    const running = all.filter((id) => isOnline(image, id));
    const responses = await Promise.allSettled(
      running.map((id) => erasures.peers.at(id).checkErased(request)),
    );
    const left = running.filter((_, at) => responses[at]!.status === 'rejected');
    if (left.length === 0) return undefined;
    const down = all.filter((id) => !isOnline(image, id));
    return `${unchecked}, until broker ${(down.length > 0 ? down : left).join(', ')} has checked them`;
  }
}

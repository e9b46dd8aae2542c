import type { NodeId } from '../../../base/model/ids.ts';
import { isActive, sortedBrokers, type TopicImage } from '../../metadata/image.ts';
import { targetOf } from '../../metadata/partition-health.ts';
import { type Broker, Layout, Partition, Topic } from '../../placement/layout.ts';
import { bestPlace, placeNew } from '../../placement/rule.ts';
import { isCordoned } from '../brokers/cordon.ts';
import type { ChangePlan } from '../change-plan.ts';

/** Applies the rule of `placement/` to the metadata of a plan, and counts each place that it gives. */
export class Places {
  readonly #layout: Layout;
  readonly #gone: (nodeId: NodeId) => boolean;
  readonly #topics = new Map<TopicImage, Topic>();

  /** @param closed brokers that count as cordoned, too */
  constructor({ image, totals, observed }: ChangePlan, closed: readonly NodeId[] = []) {
    this.#layout = new Layout(sortedBrokers(image));
    this.#gone = (nodeId) => !image.brokers.has(nodeId) || observed.isGone(nodeId);
    for (const [nodeId, counts] of totals) Object.assign(this.#layout.broker(nodeId), counts);
    for (const known of image.brokers.values()) {
      const { nodeId } = known;
      const broker = this.#layout.broker(nodeId);
      broker.isRunning = isActive(known);
      broker.takes = !isCordoned(image, nodeId) && !closed.includes(nodeId);
      broker.roomBytes = observed.roomOf(nodeId);
    }
  }

  /**
   * The replicas of new partitions, the preferred leader first. Writes must not wait for a broker
   * that restarts, so the first `running` go to brokers in service. The others may go to such a
   * broker, which keeps the partition in all racks.
   *
   * @param voters they may not have registered yet, and are a last resort like drained and gone brokers
   * @param topic if it has partitions already
   */
  forNew(
    wanted: { readonly count: number; readonly factor: number; readonly running: number },
    voters: readonly NodeId[],
    topic?: TopicImage,
  ): NodeId[][] {
    const isGone = ({ nodeId }: Broker): boolean => this.#gone(nodeId as NodeId);
    for (const id of voters) this.#layout.broker(id);
    const all = this.#layout.brokers;
    const open = all.filter((each) => each.takes && !isGone(each));
    const rest = [all.filter(({ isRunning }) => isRunning), open, all];
    const choices = Array.from({ length: wanted.factor }, (_, at) => [
      at < wanted.running ? open.filter(({ isRunning }) => isRunning) : open,
      ...rest,
    ]);
    const own = topic === undefined ? new Topic() : this.#topicOf(topic);
    return Array.from({ length: wanted.count }, () => {
      const partition = new Partition(own, []);
      placeNew(partition, choices);
      return partition.ids as NodeId[];
    });
  }

  /**
   * Adds brokers in service to the `kept` replicas of a partition, until it has `factor`, or none is
   * left. They take the places of those that leave.
   *
   * @param barred brokers that it must not get
   */
  fill(
    topic: TopicImage,
    index: number,
    kept: readonly NodeId[],
    factor: number,
    barred: readonly NodeId[] = [],
  ): NodeId[] {
    const partition = this.#topicOf(topic).partitions[index]!;
    const before = partition.ids as NodeId[];
    const candidates = this.#layout.brokers.filter(
      ({ nodeId, isRunning, takes }) => isRunning && takes && !barred.includes(nodeId as NodeId),
    );
    partition.assign(kept.map((id) => this.#layout.broker(id)));
    const free = before.flatMap((id, at) => (kept.includes(id) ? [] : at));
    while (partition.replicas.length < factor) {
      const next = bestPlace(partition, candidates);
      if (next === undefined) break;
      partition.assign(partition.replicas.toSpliced(free.shift() ?? factor, 0, next));
    }
    return partition.ids as NodeId[];
  }

  #topicOf(image: TopicImage): Topic {
    const known = this.#topics.get(image);
    if (known !== undefined) return known;
    const topic = new Topic();
    for (const partition of image.partitions)
      new Partition(
        topic,
        targetOf(partition).map((id) => this.#layout.broker(id)),
      );
    this.#topics.set(image, topic);
    return topic;
  }
}

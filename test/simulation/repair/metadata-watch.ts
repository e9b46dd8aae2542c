import type { MetadataImage, TopicImage } from '../../../src/core/metadata/image.ts';
import { isMoving, targetOf } from '../../../src/core/metadata/partition-health.ts';
import { marksOf } from '../../../src/core/metadata/repair-state.ts';
import { VOTERS } from '../cluster/cluster-plan.ts';
import type { Stage } from './stage.ts';

const POLL_MS = 20;
/** How long a decision may take to be committed. */
const LATE_MS = 5_000;

/** Follows each committed change of the metadata, and judges those that no command has made. */
export class MetadataWatch {
  /** When replicas or members last changed. */
  changedMs = 0;
  lastChange = '';
  readonly #stage: Stage;
  readonly #followed = new WeakSet<object>();
  readonly #fencedMs = new Map<number, number>();
  #position = 0;

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#poll();
  }

  #poll(): void {
    const { cluster, ids } = this.#stage.world;
    for (const id of ids) {
      const metadata = cluster.nodes.get(id)?.server?.broker?.services.metadata;
      if (metadata === undefined) continue;
      if (!this.#followed.has(metadata)) metadata.onImage((_, image) => this.#follow(image));
      this.#followed.add(metadata);
      this.#follow(metadata.image);
      if (metadata.position <= this.#position) continue;
      this.#position = metadata.position;
      this.#followVoters(metadata.voters.toSorted((a, b) => a - b));
    }
    cluster.scheduler.after(POLL_MS, () => this.#poll());
  }

  #changed(what: string): void {
    const { world } = this.#stage;
    [this.changedMs, this.lastChange] = [world.nowMs, what];
    world.note(() => `CHANGE ${what}`);
  }

  #followVoters(voters: readonly number[]): void {
    const stage = this.#stage;
    if (`${voters}` === `${stage.voters}`) return;
    this.#changed(`the voters go from ${stage.voters} to ${voters}`);
    if (voters.length > Math.max(VOTERS.length, stage.voters.length) && !stage.isOperated)
      stage.violate('the voters never outnumber the original', this.lastChange);
    stage.voters = voters;
  }

  #follow(after: MetadataImage): void {
    const stage = this.#stage;
    const before = stage.image;
    if (after.position <= before.position) return;
    stage.image = after;
    for (const { nodeId, state } of [...before.brokers.values(), ...after.brokers.values()])
      if (state === 'fenced') this.#fencedMs.set(nodeId, stage.world.nowMs);
    if (after.repair !== before.repair) this.#followRepair(before, after);
    for (const topic of after.topics.values()) {
      const old = before.topics.get(topic.topicId);
      if (old === undefined || old === topic) continue;
      for (const index of old.partitions.keys()) this.#followPartition(old, topic, index);
    }
  }

  #followRepair({ repair: before }: MetadataImage, { repair: after }: MetadataImage): void {
    const stage = this.#stage;
    for (const { nodeId, directoryId } of after?.replaced ?? [])
      if (!before?.replaced.some((each) => each.directoryId === directoryId))
        this.#step('replace an empty disk', `of node ${nodeId}`);
    const owed = before?.owedVote;
    if (owed && !after?.owedVote && stage.voters.includes(owed.heirId))
      this.#step('pass on a vote', `from ${owed.fromId} to ${owed.heirId}`);
  }

  #followPartition(old: TopicImage, topic: TopicImage, index: number): void {
    const stage = this.#stage;
    const [before, after] = [old.partitions[index]!, topic.partitions[index]!];
    const [from, to] = [targetOf(before), targetOf(after)];
    if (`${before.replicas} ${from}` === `${after.replicas} ${to}`) return;
    const what = `${topic.name}-${index} goes from ${from} to ${to}, on ${after.replicas}`;
    this.#changed(what);
    const { isPinned } = marksOf(old, index);
    const isPinning = !isPinned && marksOf(topic, index).isPinned;
    if (`${from}` === `${to}` || stage.isOperated || isPinning) return;
    const leaving = from.filter((id) => !to.includes(id));
    const wasAway = (id: number): boolean =>
      stage.world.nowMs - (this.#fencedMs.get(id) ?? Number.NEGATIVE_INFINITY) < LATE_MS;
    const isRepair = leaving.length > 0 && leaving.some(wasAway);
    const isTakenBack =
      isMoving(before) &&
      to.every((id) => before.replicas.includes(id) && !before.adding.includes(id));
    const gain = stage.spread.cost(from) - stage.spread.cost(to);
    const broken: readonly (readonly [boolean, string])[] = [
      [to.length !== from.length, 'keeps the number of replicas'],
      [gain < 0 && !isTakenBack, 'keeps the spread'],
      [from.length === 1, 'leaves a single replica alone'],
      [isPinned && !isRepair, 'does not balance a pinned partition'],
      [stage.plan.mode === 'restore' && !isRepair, 'balances only on request'],
    ];
    for (const [isBroken, rule] of broken)
      if (isBroken) stage.violate(`an automatic move ${rule}`, what);
    if (isTakenBack) this.#step('take back a move', what);
    else if (isRepair)
      this.#step(isPinned ? 'rebuild a pinned replica' : 'rebuild a replica', what);
    else if (leaving.length === 0) this.#step('even out leaders', what);
    else this.#step(gain > 0 ? 'spread' : 'even out replicas', what);
  }

  #step(kind: string, detail: string): void {
    const stage = this.#stage;
    stage.count(`step: ${kind}`, detail);
    if (stage.plan.mode === 'off') stage.violate('repair is off', `${kind}: ${detail}`);
  }
}

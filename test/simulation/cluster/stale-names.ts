import { adminMethods } from '../../../src/base/rpc/api/services.ts';
import { call } from '../../../src/base/rpc/method.ts';
import { liveTopics } from '../../../src/core/metadata/image.ts';
import { hostOf } from '../../support/server-cluster.ts';
import { SimulatedRandom } from '../env/simulated-random.ts';
import { NameService } from '../name-service.ts';
import type { ClusterPlan, PlannedFault } from './cluster-plan.ts';
import type { ClusterWorld } from './cluster-world.ts';

export const ADDRESS_KINDS = ['swapped addresses', 'reused addresses'] as const;
export type AddressKind = (typeof ADDRESS_KINDS)[number];

/** The machine of the second cluster. Those of copies begin above it. */
const OTHER = 9;
/** The load has made its topics by then, and the first fault is due. */
const TOPICS_MS = 1_000;
/** How long names give their old answers. That may outlast the storm. */
const STALE_MS = [500, 10_000] as const;

/** Gives two of three seeds up to three of these faults. */
export function withStaleNames(plan: ClusterPlan): ClusterPlan {
  const random = new SimulatedRandom(plan.seed).fork('stale names');
  const { stormMs, settings } = plan.shape;
  const added = Array.from(
    { length: random.pick([0, 0, 1, 1, 2, 3]) },
    (): PlannedFault => ({
      // A later crash ends the wrong connections, so late faults show more.
      atMs: random.between(random.pick([4_000, 0.8 * stormMs]), stormMs),
      kind: random.pick(ADDRESS_KINDS),
      draw: random.uint32(),
    }),
  );
  // Nothing else tells a node with an empty disk which cluster it is of.
  const named = added.length === 0 ? {} : { 'cluster.id': 'own' };
  return {
    ...plan,
    shape: { ...plan.shape, settings: { ...settings, ...named } },
    faults: [...plan.faults, ...added].sort((a, b) => a.atMs - b.atMs),
  };
}

/**
 * Nodes restart at new addresses, and for a while their names lead to the old ones. There is then
 * another node, or a second cluster with the same topics. Nothing may reach that cluster.
 */
export class StaleNames {
  readonly #world: ClusterWorld;
  #names: NameService | undefined;
  /** The topics that the second cluster was given. Undefined if there is no such cluster. */
  #topics: Set<string> | undefined;

  constructor(world: ClusterWorld) {
    this.#world = world;
  }

  /** Must be called before anybody connects. */
  prepare({ seed, faults }: ClusterPlan): void {
    const { cluster, ids } = this.#world;
    if (!faults.some(({ kind }) => ADDRESS_KINDS.includes(kind as AddressKind))) return;
    // Copies of folders are not misled, as nothing but its answer tells a copy of its original.
    this.#names = new NameService(cluster, ['clients', ...ids.map(hostOf)], OTHER);
    if (!faults.some(({ kind }) => kind === 'reused addresses')) return;
    this.#topics = new Set();
    const id = ids[seed % ids.length]!;
    const own = { 'node.id': `${id}`, 'controller.quorum.voters': `${id}@${hostOf(OTHER)}:9093` };
    void cluster.start(OTHER, own);
    // In the storm, often no node runs that could tell the topics.
    cluster.scheduler.after(TOPICS_MS, () => this.#copyTopics());
  }

  /** @param restart crashes a node, and starts it later */
  swap(random: SimulatedRandom, restart: (id: number) => void): boolean {
    const { ids } = this.#world;
    const a = random.pick(ids);
    const b = random.pick(ids.filter((id) => id !== a));
    this.#mislead(a, b, random, restart);
    this.#mislead(b, a, random, restart);
    return true;
  }

  /** The second cluster gets the addresses of one node, or of all. */
  reuse(random: SimulatedRandom, restart: (id: number) => void): boolean {
    if (this.#world.cluster.node(OTHER).server === undefined) return false;
    this.#copyTopics();
    const { ids } = this.#world;
    for (const id of random.pick([ids, [random.pick(ids)]]))
      this.#mislead(id, OTHER, random, restart);
    return true;
  }

  /** What has reached the second cluster. */
  findings(): string[] {
    const given = this.#topics;
    const server = given && this.#world.cluster.node(OTHER).server;
    if (given === undefined || server === undefined) return [];
    const { image, broker } = server;
    const topics = liveTopics(image);
    const names = new Set(topics.map(({ name }) => name));
    const isFilled = (topic: string, index: number): boolean =>
      broker!.services.replicas.partition(topic, index)?.log.logEndOffset !== 0;
    return [
      ...topics
        .filter(({ name, partitions }) => partitions.some((_, index) => isFilled(name, index)))
        .map(({ name }) => `records in ${name}`),
      ...[...names.difference(given)].map((name) => `got topic ${name}`),
      ...[...given.difference(names)].map((name) => `lost topic ${name}`),
      ...(image.brokers.size === 1 ? [] : [`brokers ${[...image.brokers.keys()]}`]),
    ].map((what) => `the second cluster has ${what}`);
  }

  #mislead(id: number, to: number, random: SimulatedRandom, restart: (id: number) => void): void {
    const { stale } = this.#names!;
    restart(id);
    stale.set(id, to);
    this.#world.note(() => `the name of node ${id} leads to machine ${to}`);
    this.#world.cluster.scheduler.after(random.between(...STALE_MS), () => stale.delete(id));
  }

  #copyTopics(): void {
    const { cluster, ids } = this.#world;
    const server = ids.map((id) => cluster.nodes.get(id)?.server).find(Boolean);
    if (server === undefined || cluster.node(OTHER).server === undefined) return;
    const topics = liveTopics(server.image)
      .filter(({ name }) => !name.startsWith('__') && !this.#topics!.has(name))
      .map(({ name, partitions }) => {
        this.#topics!.add(name);
        return { name, partitionCount: partitions.length, replicationFactor: 1, configs: {} };
      });
    const channel = cluster.transport.connect(`${hostOf(OTHER)}:9095`, {
      maxMessageBytes: 1 << 20,
    });
    const request = { topics, validateOnly: false };
    void call(channel, adminMethods.createTopics, request, { timeoutMs: 10_000 }).finally(() =>
      channel.close(),
    );
  }
}

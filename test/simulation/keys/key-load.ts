import { outcomesOf } from '../../../src/client/admin/failed-items.ts';
import type { Client } from '../../../src/client/api/client.ts';
import type { TableView } from '../../../src/client/api/table.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { hostOf } from '../../support/server-cluster.ts';
import { answered, connected, sleep } from '../actors/scene.ts';
import type { Violation } from '../checkers/all.ts';
import type { ClusterLoad } from '../cluster/cluster-load.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import { holdsTable } from '../cluster/compacted-table.ts';
import type { ReplicaCheck } from '../cluster/compare-replicas.ts';
import { age } from './aging.ts';
import { useEntities } from './entities.ts';
import { eraseKeys, lacksOnlyErased } from './erasing.ts';
import {
  copyLogs,
  HOT_KEYS,
  isViewOf,
  type KeyScene,
  producePlainly,
  Subscriber,
  useKeys,
} from './key-actors.ts';
import { keyViolationsOf } from './key-checkers.ts';
import { keyFilesOf, rotKeyFiles } from './key-files.ts';
import { KeyHistory } from './key-history.ts';
import {
  COMPACTION_LAG_MS,
  ERASED_PARTITION,
  EVENTS,
  KEY_TOPICS,
  type KeyTopic,
  SEED_CONFIGS,
  SNAPSHOTS,
  spareKeyOf,
  TABLE,
} from './key-topics.ts';
import { LibraryUser, RawUser } from './key-users.ts';
import { keyRead } from './raw-keys.ts';

/** The load goes on until each of these has occurred so often. */
const LEAST = {
  conflicts: 30,
  'confirmed reads': 100,
  'repeats recognised': 5,
  commands: 10,
  erasures: 2,
};

/**
 * Writers, readers and subscribers of keys, entities, an eraser, a view, a plain producer, and a
 * consumer that copies the logs.
 */
export class KeyLoad implements ClusterLoad {
  readonly #world: ClusterWorld;
  readonly #keys = new KeyHistory();
  readonly #scene: KeyScene;
  readonly #busy = new Set<string>();
  readonly #subscribers: Subscriber[];
  /** Those who read until the very end, and what stops them. */
  readonly #followers: Promise<void>[] = [];
  readonly #stop = new AbortController();
  #client: Client | undefined;
  #view: TableView<string, string, string> | undefined;
  #hasLogs = false;

  constructor(world: ClusterWorld) {
    this.#world = world;
    this.#scene = { ...world.scene, keys: this.#keys, writing: new Set() };
    this.#subscribers = KEY_TOPICS.flatMap((topic) =>
      HOT_KEYS.map((key) => new Subscriber(this.#scene, topic, key)),
    );
  }

  get busy(): string[] {
    return [...this.#busy];
  }

  get acknowledged(): number {
    return this.#keys.counts.get('successes') ?? 0;
  }

  get operations(): number {
    return this.acknowledged + this.#keys.observations.length;
  }

  get lacking(): string[] {
    const { counts } = this.#keys;
    return Object.entries(LEAST).flatMap(([name, least]) =>
      (counts.get(name) ?? 0) < least ? [name] : [],
    );
  }

  get compacted(): ReadonlyMap<string, ReplicaCheck> {
    const table = new Map(this.#keys.rows(TABLE).map(({ key, value }) => [key, value!]));
    return new Map([
      [`${TABLE.name}-0`, holdsTable(table)],
      [`${EVENTS.name}-${ERASED_PARTITION}`, lacksOnlyErased(this.#keys)],
    ]);
  }

  async run(): Promise<void> {
    const [world, scene, keys] = [this.#world, this.#scene, this.#keys];
    const client = await connected(scene);
    this.#client = client;
    await this.#until(
      'making topics',
      Promise.all([...KEY_TOPICS, SNAPSHOTS].map((each) => this.#make(each))),
    );
    const { signal } = this.#stop;
    this.#followers.push(
      ...KEY_TOPICS.map((topic) => copyLogs(scene, client, topic, signal)),
      ...this.#subscribers.map((subscriber) => subscriber.run(client, signal)),
    );
    const users = KEY_TOPICS.flatMap((topic) =>
      [1, 2].flatMap((number) => {
        const raw = `raw-${topic.name}-${number}`;
        const library = `library-${topic.name}-${number}`;
        return [
          this.#until(raw, useKeys(raw, scene, this.#rawUser(raw), { topic, mostKeys: 3 })),
          this.#until(library, this.#useLibrary(library, topic)),
        ];
      }),
    );
    await Promise.all([
      ...users,
      this.#until('the plain producer', producePlainly(scene, client)),
      this.#until('the entities', useEntities(scene)),
      this.#until('the eraser', eraseKeys(scene, client)),
      this.#until('opening the view', this.#openView(client)),
      this.#until('aging', age(world, scene, this.#rawUser('aging'))),
      rotKeyFiles(world, scene, keys),
    ]);
  }

  async readAll(): Promise<void> {
    await this.#until('the last deletions', this.#deleteDuringAbsence());
    await this.#until('the copy of the logs', this.#completeLogs());
    this.#hasLogs = true;
    await this.#until(
      'a subscriber',
      this.#waitFor(() => this.#subscribers.every(({ isCurrent }) => isCurrent)),
    );
    const rows = this.#keys.rows(TABLE);
    await this.#until(
      'the view of the table',
      this.#waitFor(() => isViewOf(this.#view!, rows)),
    );
    await this.#view!.close();
    this.#stop.abort();
    await Promise.all(this.#followers);
    await Promise.all(KEY_TOPICS.map((topic) => this.#askEachReplica(topic)));
    await this.#client!.close();
  }

  inspect(): string[] {
    const { cluster, ids } = this.#world;
    return ids.flatMap((id) =>
      [...keyFilesOf(cluster.node(id).machine.disk.state)]
        .filter(({ path }) => !path.endsWith('.keys'))
        .map(({ path }) => `node ${id} has left ${path} behind`),
    );
  }

  /** Without the whole logs the checkers would take sound appends for lost. */
  violations(): Violation[] {
    return this.#hasLogs ? keyViolationsOf(this.#keys) : [];
  }

  counts(): Iterable<readonly [string, number]> {
    return this.#keys.counts;
  }

  async #make({ name, partitionCount, configs }: KeyTopic): Promise<void> {
    const topic = {
      name,
      partitionCount,
      replicationFactor: 3,
      configs: { ...SEED_CONFIGS, ...configs },
    };
    const admin = this.#client!.admin();
    await answered(this.#scene, (options) => admin.createTopic(topic, options)).catch((error) => {
      if (!VarveError.is(error) || error.code !== 'TOPIC_ALREADY_EXISTS') throw error;
    });
  }

  async #openView(client: Client): Promise<void> {
    const table = client.table(TABLE.name, { value: 'string' });
    this.#view = await answered(this.#scene, () => table.view());
  }

  #rawUser(name: string): RawUser {
    return new RawUser(this.#scene, this.#keys, this.#scene.random.fork(`calls of ${name}`));
  }

  async #useLibrary(name: string, topic: KeyTopic): Promise<void> {
    const scene = this.#scene;
    const client = await connected(scene);
    const user = new LibraryUser(client, this.#keys, scene.random.fork(`calls of ${name}`));
    await useKeys(name, scene, user, { topic, mostKeys: topic.isTable ? 1 : 3 });
    await client.close();
  }

  /**
   * A node misses deletions until their tombstones are gone. In the storm compaction is too slow
   * for that.
   */
  async #deleteDuringAbsence(): Promise<void> {
    const [world, scene] = [this.#world, this.#scene];
    const random = scene.random.fork('absence');
    if (random.chance(0.5)) return;
    // The clocks jump, so the history must first have all that the cleaner may remove.
    await this.#completeLogs();
    const absent = random.pick(world.ids);
    world.crash(absent, random.pick(['process', 'power']));
    const keys = this.#keys.rows(TABLE).map(({ key }) => key);
    for (let round = 0; round < 4; round++) {
      await this.#store(TABLE, random.pick(keys), null);
      for (const id of world.ids)
        world.cluster.node(id).machine.clock.jumpWall(2 * COMPACTION_LAG_MS);
      await sleep(scene, 20);
    }
    world.start(absent);
  }

  /**
   * Each partition must take one more append. When the history has that one, it has all before it.
   */
  async #completeLogs(): Promise<void> {
    for (const topic of KEY_TOPICS) {
      for (let partition = 0; partition < topic.partitionCount; partition++) {
        await this.#store(topic, spareKeyOf(topic, partition), 'last');
      }
    }
  }

  /** Repeats an append until it succeeds, and waits until the history has its record. */
  async #store(topic: KeyTopic, key: string, value: string | null): Promise<void> {
    const keys = this.#keys;
    const id = `last/${keys.writes.length}`;
    const user = this.#rawUser(id);
    const write = keys.begin({ id, topic, records: [{ key, value }], conditions: new Map() });
    while ((await user.write(write)) === undefined) await sleep(this.#scene, 2);
    await user.settled();
    await this.#waitFor(() => keys.logOfKey(topic, key).some((record) => record.id === id));
  }

  /**
   * Makes each replica the leader in turn, and reads all keys from it. So the checkers compare each
   * index with the log.
   */
  async #askEachReplica(topic: KeyTopic): Promise<void> {
    const scene = this.#scene;
    const admin = this.#client!.admin();
    const user = this.#rawUser(`the last reader of ${topic.name}`);
    const { partitions } = await answered(scene, (options) =>
      admin.describeTopic(topic.name, options),
    );
    for (const { partition, replicaIds: all } of partitions) {
      const place = { topic: topic.name, partition };
      for (const id of all) {
        const replicaIds = [id, ...all.filter((other) => other !== id)];
        const unread = new Set(this.#keys.log(topic, partition).map(({ key }) => key));
        const name = `the index of ${topic.name}-${partition} on node ${id}`;
        this.#busy.add(name);
        for (; unread.size > 0; await sleep(scene, 2)) {
          const moves = { partitions: [{ ...place, replicaIds }] };
          await answered(scene, (options) =>
            outcomesOf(admin.reassignPartitions(moves, { ...options, force: true })),
          );
          await answered(scene, (options) => admin.electLeaders([place], options));
          for (const key of unread) {
            const read = keyRead(topic, key);
            if ((await user.readAt(`${hostOf(id)}:9095`, topic, read)) === undefined) break;
            unread.delete(key);
          }
        }
        this.#busy.delete(name);
      }
    }
  }

  async #waitFor(condition: () => boolean): Promise<void> {
    while (!condition()) await sleep(this.#scene, 2);
  }

  async #until(name: string, work: Promise<unknown>): Promise<void> {
    this.#busy.add(name);
    await work;
    this.#busy.delete(name);
  }
}

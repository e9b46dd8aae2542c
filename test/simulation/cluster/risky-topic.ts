import type { Admin } from '../../../src/client/api/admin.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { answered, connected, type Scene, sleep } from '../actors/scene.ts';
import type { DiskState } from '../env/disk-state.ts';
import type { ClusterWorld } from './cluster-world.ts';
import { segmentsOf } from './flip-bit.ts';

/** One partition with a minimum of 1 and unclean elections. */
export const RISKY = 'risky';

const REPLICAS = 3;
const VALUE = /<risky \d+>/g;

/**
 * A topic that may lose acknowledged records, as long as some replica lacks them. A record that all
 * replicas have had on disk at one time must stay, whoever is elected and whichever bit flips.
 */
export class RiskyTopic {
  readonly #world: ClusterWorld;
  /** Whether a replica may hold less than it once had, as it is filled anew. */
  readonly #hasRefills: boolean;
  readonly #acknowledged = new Set<string>();
  readonly #settled = new Set<string>();
  uncleanElections = 0;

  constructor(world: ClusterWorld, hasRefills: boolean) {
    this.#world = world;
    this.#hasRefills = hasRefills;
  }

  /** Writes until the load is over, and elects as an impatient operator would. */
  async run(scene: Scene): Promise<void> {
    const client = await connected(scene);
    const configs = {
      'min.insync.replicas': '1',
      'message.timestamp.after.max.ms': '86400000000',
      'unclean.leader.election.enable': `${!this.#hasRefills}`,
    };
    const topic = { name: RISKY, partitionCount: 1, replicationFactor: REPLICAS, configs };
    await answered(scene, (options) => client.admin().createTopic(topic, options)).catch(passOver);
    const producer = client.producer({
      value: 'string',
      deliveryTimeoutMs: 2_000,
      idempotent: false,
    });
    const electing = this.#elect(scene, client.admin());
    for (let count = 0; !scene.isOver(); count++) {
      const value = `<risky ${count}>`;
      await producer
        .send({ topic: RISKY, value })
        .then(() => this.#acknowledged.add(value), passOver);
      if (count % 4 === 0) this.#settle();
      await sleep(scene, 2);
    }
    await electing;
    await client.close();
  }

  /** The places on a disk of records that the other replicas have, too. */
  placesToRot(disk: DiskState): { path: string; position: number }[] {
    const others = this.#disks.filter((each) => each !== disk).map(durableValues);
    const isSpare = (value: string) =>
      others.filter((each) => each.has(value)).length === REPLICAS - 1;
    return [...segmentsOf(disk, RISKY)].flatMap(({ path, bytes }) =>
      [...textOf(bytes).matchAll(VALUE)]
        .filter(([value]) => isSpare(value))
        .map(({ index }) => ({ path, position: index })),
    );
  }

  /** For the end, when all nodes have stopped in order. */
  findings(): string[] {
    const copies = this.#disks.map(durableValues).filter(({ size }) => size > 0);
    const lost = [...this.#settled].filter(
      (value) => copies.filter((each) => each.has(value)).length < REPLICAS,
    );
    return lost.length === 0
      ? []
      : [`${lost.length} records that all replicas had are lost, first ${lost[0]}`];
  }

  get #disks(): DiskState[] {
    const { cluster, ids } = this.#world;
    return ids.flatMap((id) => cluster.nodes.get(id)?.machine.disk.state ?? []);
  }

  #settle(): void {
    const copies = this.#disks.map(durableValues);
    for (const value of this.#acknowledged) {
      if (copies.filter((each) => each.has(value)).length < REPLICAS) continue;
      this.#acknowledged.delete(value);
      this.#settled.add(value);
    }
  }

  /** Goes on until the end: a sole leader that is damaged needs it. */
  async #elect(scene: Scene, admin: Admin): Promise<void> {
    const partitions = [{ topic: RISKY, partition: 0 }];
    while (!scene.isOver()) {
      await sleep(scene, 5);
      // A replica that is being filled must not be the only candidate.
      if (this.#hasRefills && !this.#world.isWhole) continue;
      const elected = await admin
        .electLeaders(partitions, { unclean: true, timeoutMs: 1_000 })
        .catch(passOver);
      if (elected?.some(({ error }) => error === undefined)) this.uncleanElections++;
    }
  }
}

function passOver(error: unknown): undefined {
  if (!VarveError.is(error)) throw error;
}

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1');

const durableValues = (disk: DiskState): Set<string> =>
  new Set(
    [...segmentsOf(disk, RISKY)].flatMap(
      ({ bytes, marked }) => textOf(bytes.subarray(0, marked)).match(VALUE) ?? [],
    ),
  );

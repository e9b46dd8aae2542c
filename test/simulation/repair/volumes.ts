import { isDeepStrictEqual } from 'node:util';
import type { TreeNode } from '../../../src/base/env/file-tree.ts';
import { nodeId } from '../../../src/base/model/ids.ts';
import { hasReplicas } from '../../../src/core/controller/partitions/partition-changes.ts';
import { IDENTITY_FILE, parseFolder } from '../../../src/core/log/format/file-names.ts';
import { DATA_DIR } from '../../support/server-cluster.ts';
import type { DiskState } from '../env/disk-state.ts';
import type { Stage } from './stage.ts';

const POLL_MS = 20;
/** How long an old disk that the cluster has replaced is watched. Then it waits for health. */
const TRIAL_MS = 2_500;

/**
 * Takes disks from nodes, and brings them back. An old disk is kept until the cluster itself has
 * given it up, so no draw can destroy the last copy of a record.
 */
export class Volumes {
  readonly #stage: Stage;
  /** The old disks of nodes that were started with an empty one. */
  readonly #unmounted = new Map<number, DiskState>();
  /** The new disks of nodes whose old one has been mounted over it. */
  readonly #covered = new Map<number, DiskState>();

  constructor(stage: Stage) {
    this.#stage = stage;
  }

  /** Whether a node has a second disk, and it is still open which one counts. */
  isOpen(id: number): boolean {
    return this.waits(id) || this.isRejected(id);
  }

  /** Whether a node has got an empty disk, and is not yet a broker with it. */
  waits(id: number): boolean {
    return this.#unmounted.has(id) && !this.#isAccepted(id);
  }

  /** Whether the cluster still counts on the disk that a node had before its empty one. */
  isMissed(id: number): boolean {
    return this.waits(id) && !this.#isGivenUp(id, this.#unmounted.get(id)!);
  }

  unmount(id: number): void {
    this.#covered.delete(id);
    this.#stage.world.refusable.delete(id);
    this.#unmounted.set(id, this.#swap(id, undefined));
  }

  remount(id: number): void {
    const stage = this.#stage;
    const old = this.#unmounted.get(id);
    if (old === undefined) return;
    const logs = logsOf(old);
    const isLate = this.#isGivenUp(id, old);
    this.#unmounted.delete(id);
    this.#covered.set(id, this.#swap(id, old));
    stage.world.refusable.add(id);
    stage.count(`old disks back ${isLate ? 'after' : 'before'} their replacement`, `node ${id}`);
    if (isLate) this.#expectRefusal(id, old, logs, stage.world.nowMs + TRIAL_MS);
  }

  /** Whether a node runs on its old disk, which the cluster has given up. */
  isRejected(id: number): boolean {
    return this.#covered.has(id) && !this.#isAccepted(id);
  }

  /** Goes back to the new disk of such a node. */
  uncover(id: number): void {
    const fresh = this.#covered.get(id)!;
    this.#covered.delete(id);
    this.#stage.world.refusable.delete(id);
    this.#unmounted.set(id, this.#swap(id, fresh));
  }

  /** Any disk may have the id while the broker has no replicas, or waits for its replacement. */
  #expectRefusal(id: number, old: DiskState, logs: unknown, endMs: number): void {
    const stage = this.#stage;
    const { image, world } = stage;
    const broker = image.brokers.get(nodeId(id));
    if (broker?.lostAs !== undefined || !hasReplicas(image, nodeId(id))) return;
    if (this.#diskOf(id) !== old) return;
    if (stage.serves(id) || !isDeepStrictEqual(logsOf(old), logs)) {
      const what = stage.serves(id) ? 'serves with' : 'has changed the logs on';
      stage.violate('a replaced disk is refused and untouched', `node ${id} ${what} its old disk`);
    } else if (world.nowMs < endMs)
      world.cluster.scheduler.after(POLL_MS, () => this.#expectRefusal(id, old, logs, endMs));
    else stage.count('old disks refused', `node ${id}`);
  }

  #diskOf(id: number): DiskState {
    return this.#stage.world.cluster.node(id).machine.disk.state;
  }

  #isAccepted(id: number): boolean {
    return !this.#isGivenUp(id, this.#diskOf(id));
  }

  #isGivenUp(id: number, disk: DiskState): boolean {
    const broker = this.#stage.image.brokers.get(nodeId(id));
    return !broker || broker.lostAs !== undefined || broker.directoryId !== directoryOf(disk);
  }

  /** Restarts a node on another disk, and returns the one that it had. */
  #swap(id: number, disk: DiskState | undefined): DiskState {
    const { world } = this.#stage;
    world.note(() => `node ${id} gets ${disk ? `the disk ${directoryOf(disk)}` : 'an empty disk'}`);
    if (world.isAlive(id)) world.crash(id, 'power');
    const had = this.#diskOf(id).clone();
    world.cluster.add(id, disk);
    world.start(id);
    return had;
  }
}

function directoryOf({ tree }: DiskState): string | undefined {
  const data = tree.find(DATA_DIR, 'look');
  const file = data?.kind === 'directory' ? data.entries.get(IDENTITY_FILE) : undefined;
  return file && /"directoryId":\s*"([^"]+)"/.exec(contentOf(file) as string)?.[1];
}

function logsOf({ tree }: DiskState): unknown {
  const data = tree.find(DATA_DIR, 'look');
  const entries = data?.kind === 'directory' ? [...data.entries] : [];
  return entries.flatMap(([name, node]) => (parseFolder(name) ? [[name, contentOf(node)]] : []));
}

const contentOf = (node: TreeNode): unknown =>
  node.kind === 'file'
    ? Buffer.from(node.content.read(0, node.content.size)).toString('latin1')
    : new Map([...node.entries].map(([name, child]) => [name, contentOf(child)]));

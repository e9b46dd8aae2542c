import type { Violation } from '../checkers/all.ts';
import { Workload } from '../workload.ts';
import { letDaysPass } from './careless-nodes.ts';
import { drawClusterTopics } from './cluster-topics.ts';
import type { ClusterWorld } from './cluster-world.ts';
import { holdsTable, TABLE, writeTable } from './compacted-table.ts';
import type { ReplicaCheck } from './compare-replicas.ts';

/**
 * Those who use a cluster during a seed. Suites share the world and its faults, and differ in this.
 */
export interface ClusterLoad {
  /** Who has not come to an end. */
  readonly busy: readonly string[];
  readonly acknowledged: number;
  readonly operations: number;
  /** What else has occurred too seldom for the load to end. */
  readonly lacking: readonly string[];
  /**
   * What each replica of a compacted partition must hold in the end, by the name of the partition.
   */
  readonly compacted: ReadonlyMap<string, ReplicaCheck>;
  /** The seed also holds the verdict on health against what clients experience. */
  readonly checksHealth?: boolean;
  /** Resolves when the load is over, and everybody is answered. */
  run(): Promise<unknown>;
  /** For a load that loses nodes: brings the cluster back after the storm, in its own way. */
  recover?(): Promise<void>;
  /** For such a load: the last checks before the nodes stop. */
  checkRest?(): Promise<void>;
  /** Reads everything once more, when nothing is written any more. */
  readAll(): Promise<void>;
  /** What is wrong on the disks, when all nodes have stopped in order. */
  inspect(): string[];
  /** What its own checkers find. */
  violations(): Violation[];
  /** What has occurred, by name. */
  counts(): Iterable<readonly [string, number]>;
}

/** Producers, consumers, a group and the owners of topics. */
export function recordsLoad(world: ClusterWorld): ClusterLoad {
  const { scene, history, risky, undeleted } = world;
  const hasOlderDisk = world.olderId !== null;
  const workload = new Workload(scene, (random) => drawClusterTopics(random, hasOlderDisk));
  const compacted = new Map<string, ReplicaCheck>();
  return {
    get busy() {
      return workload.busy;
    },
    get acknowledged() {
      return history.acknowledged;
    },
    get operations() {
      const { sends, reads, marks, changes } = history;
      return sends.length + reads.length + marks.length + changes;
    },
    lacking: [],
    checksHealth: true,
    compacted,
    async run() {
      const [table] = await Promise.all([
        writeTable(scene),
        workload.run(),
        hasOlderDisk || risky.run(scene),
        undeleted.run(),
      ]);
      compacted.set(`${TABLE}-0`, holdsTable(table));
    },
    async readAll() {
      if (world.careless === undefined) {
        await Promise.all([workload.readAll(), undeleted.check()]);
        return;
      }
      // A deleted topic would not last for days.
      await undeleted.check();
      await letDaysPass(world);
      await workload.readAll();
    },
    inspect: () => risky.findings(),
    violations: () =>
      undeleted.findings.map((problem) => ({ checker: 'undeleted topics are whole', problem })),
    counts: () => [
      ['commits of the group', history.group.commits.length],
      ['partitions given to members', history.group.ownerships.length],
      ['unclean elections', risky.uncleanElections],
      ...undeleted.counts,
    ],
  };
}

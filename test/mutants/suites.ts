import { type Verdict, verdictOfSimulation, verdictOfVitest } from './verdicts.ts';

/** Checks that were not written for any mutant, as a command that is given a seed. */
export interface Suite {
  readonly name: string;
  /** How many seeds, from the given one on, a command looks at when a seed is only replayed. */
  readonly replayedSeeds: number;
  /** How many when it hunts, and how many of such commands are tried at most. */
  readonly huntedSeeds: number;
  readonly mostHunts: number;
  /** What Node is called with, in the top folder of a copy of the repository. */
  command(seed: number, seeds: number): SuiteCommand;
  /** Reads what the command printed. */
  verdict(output: SuiteOutput): Verdict;
}

export interface SuiteCommand {
  readonly args: readonly string[];
  readonly env?: Readonly<Record<string, string>>;
}

export interface SuiteOutput {
  readonly exitCode: number | null;
  readonly stdout: string;
  readonly stderr: string;
  /** What it wrote to `REPORT_FILE`, if it did. */
  readonly report: string | undefined;
}

/** In the top folder of the copy. */
export const REPORT_FILE = 'suite-report.json';

const simulation =
  (suite: string): Suite['command'] =>
  (seed, seeds) => ({
    args: [
      ...['test/simulation/main.ts', '--suite', suite, '--brief', '--workers', '1'],
      ...['--from', `${seed}`, '--seeds', `${seeds}`],
    ],
  });

const powerCuts: Suite = {
  name: 'power-cuts',
  replayedSeeds: 1,
  huntedSeeds: 20,
  mostHunts: 3,
  command: (seed, seeds) => ({
    args: ['test/simulation/main.ts', '--seed', `${seed}`, '--seeds', `${seeds}`],
  }),
  verdict: verdictOfSimulation,
};

/** Clusters of the Raft core alone. */
const raft: Suite = {
  name: 'raft',
  replayedSeeds: 1,
  huntedSeeds: 2_000,
  mostHunts: 1,
  command: (seed, seeds) => ({
    args: ['test/simulation/raft/main.ts', '--from', `${seed}`, '--seeds', `${seeds}`],
  }),
  verdict: verdictOfSimulation,
};

/** Whole nodes of the metadata quorum. */
const raftNodes: Suite = {
  name: 'raft-nodes',
  replayedSeeds: 1,
  huntedSeeds: 400,
  mostHunts: 5,
  command: simulation('raft'),
  verdict: verdictOfSimulation,
};

/** Whole clusters and their clients. */
const cluster: Suite = {
  name: 'cluster',
  replayedSeeds: 1,
  huntedSeeds: 20,
  mostHunts: 3,
  command: simulation('cluster'),
  verdict: verdictOfSimulation,
};

/** The same clusters, used by those who append to keys and read them. */
const keyClusters: Suite = {
  ...cluster,
  name: 'key-clusters',
  huntedSeeds: 10,
  command: simulation('keys'),
};

/** The same clusters, used by the producers and workers of a queue. */
const queueClusters: Suite = {
  ...keyClusters,
  name: 'queue-clusters',
  command: simulation('queues'),
};

/** The same clusters, used by producers that schedule records. */
const scheduleClusters: Suite = {
  ...keyClusters,
  name: 'schedule-clusters',
  command: simulation('schedules'),
};

/** The same clusters, used by two teams with all features, and by an operator. */
const whole: Suite = {
  ...keyClusters,
  name: 'whole',
  huntedSeeds: 40,
  command: simulation('whole'),
};

/** The part of it that backs up under load, and restores. */
const restores: Suite = { ...whole, name: 'restores', command: simulation('restores') };

/** The part of it that copies an event store under load. */
const copies: Suite = { ...whole, name: 'copies', command: simulation('copies') };

/** The part of it that races sends with deduplication ids. */
const tenants: Suite = { ...whole, name: 'tenants', command: simulation('tenants') };

/** The part of it in which retention overtakes readers. */
const readers: Suite = { ...whole, name: 'readers', command: simulation('readers') };

/** The part of it that deploys new versions of a service. */
const deploys: Suite = { ...whole, name: 'deploys', command: simulation('deploys') };

/** The same clusters, used by transactions. */
const transactionClusters: Suite = {
  ...keyClusters,
  name: 'transaction-clusters',
  command: simulation('transactions'),
};

/** Larger clusters, whose replicas move while topics are deleted and undeleted. */
const moves: Suite = { ...keyClusters, name: 'moves', command: simulation('moves') };

/** Clusters that lose disks and nodes, grow, and repair themselves. */
const repair: Suite = { ...keyClusters, name: 'repair', command: simulation('repair') };

/** Clusters whose users get rights and lose them. */
const accessClusters: Suite = {
  ...keyClusters,
  name: 'access-clusters',
  command: simulation('access'),
};

/** The same clusters, whose old records move to a bucket. */
const tiers: Suite = { ...cluster, name: 'tiers', command: simulation('tiers') };

/** Drawn programs that use the client. */
const client: Suite = {
  name: 'client',
  replayedSeeds: 1,
  huntedSeeds: 100,
  mostHunts: 3,
  command: simulation('client'),
  verdict: verdictOfSimulation,
};

/**
 * A file of `test/property`. It knows itself how many seeds it tries, or how many runs from one.
 */
const property = (file: string, seeds: number, mostHunts = 2): Suite => ({
  ...vitest(file, [`test/property/${file}.test.ts`]),
  replayedSeeds: seeds,
  huntedSeeds: seeds,
  mostHunts,
});

const vitest = (name: string, args: readonly string[]): Suite => ({
  name,
  replayedSeeds: 1,
  huntedSeeds: 1,
  mostHunts: 1,
  command: (seed) => ({
    args: [
      ...['node_modules/vitest/vitest.mjs', 'run', '--root', '.', '--config'],
      ...['test/vitest.config.ts', '--reporter', 'json', '--outputFile', REPORT_FILE],
      ...['--bail', '1', ...args],
    ],
    env: { PROPERTY_SEED: `${seed}` },
  }),
  verdict: verdictOfVitest,
});

export const scenarioSuite = (file: string): Suite => vitest(file, [file]);

/** What Kafka's own client wrote and hashed. */
const kafkaVectors = vitest('kafka-vectors', [
  'test/unit/core/records/kafka-interop.test.ts',
  'test/unit/base/codec/murmur2.test.ts',
  '--testNamePattern',
  'Kafka',
]);

const all: readonly Suite[] = [
  powerCuts,
  raft,
  raftNodes,
  client,
  cluster,
  keyClusters,
  vitest('key-scenarios', ['test/simulation/scenarios/keys.smoke.test.ts']),
  queueClusters,
  vitest('queue-scenarios', ['test/simulation/scenarios/queues.smoke.test.ts']),
  vitest('reclaim-scenarios', ['test/simulation/scenarios/reclaims.smoke.test.ts']),
  vitest('queue-rules', ['test/unit/features/queues/rules']),
  vitest('queues', ['test/unit/features/queues/broker']),
  vitest('dead-letters', ['test/unit/features/queues/broker/dead-letters']),
  vitest('share-groups', ['test/unit/features/queues/broker/share']),
  scheduleClusters,
  vitest('schedules', ['test/unit/features/schedules/broker']),
  vitest('apply-rules', ['test/unit/tools/apply', 'test/unit/cli/commands/apply.test.ts']),
  vitest('raise', ['test/simulation/raise']),
  vitest('topic-kinds', ['test/unit/core/controller/topics/assign-kinds.test.ts']),
  vitest('topic-compression', [
    'test/unit/core/broker/produce/compression-queue.test.ts',
    'test/unit/core/controller/topics/compressed-topics.test.ts',
  ]),
  vitest('erased-jobs', ['test/unit/features/event-stores/broker/erasures/job-guard.test.ts']),
  vitest('arrivals', ['arrivals.test.ts', 'test/unit/features/tiers/leader/tier-leader.test.ts']),
  vitest('backups', ['test/unit/features/backup']),
  vitest('undelete', [
    'test/unit/core/broker/topics/undelete.test.ts',
    'test/unit/core/log/renamed-log.test.ts',
  ]),
  accessClusters,
  transactionClusters,
  whole,
  restores,
  copies,
  tenants,
  readers,
  deploys,
  moves,
  repair,
  tiers,
  ...['starved-nodes', 'broken-link', 'degraded-disks', 'bad-sectors', 'stopped-group'].map(
    (name) => vitest(name, [`test/simulation/scenarios/${name}.smoke.test.ts`]),
  ),
  vitest('sync-scenarios', ['test/simulation/scenarios/sync-scenarios.smoke.test.ts']),
  vitest('tier-scenarios', ['test/simulation/scenarios/tiers.smoke.test.ts']),
  vitest('repair-model', [
    'test/unit/core/controller/repair',
    'test/unit/core/placement',
    'test/property/repair',
  ]),
  vitest('rebalance', ['test/property/rebalance', 'test/unit/cli/commands/cluster/rebalance']),
  vitest('transaction-rules', ['test/unit/core/transaction']),
  vitest('transaction-shards', ['test/unit/core/broker/transactions']),
  vitest('windows', [
    'test/unit/base/rpc/grpc/receive-window',
    'test/unit/core/replication/copy-window',
  ]),
  vitest('handlers', ['test/simulation/handlers', 'test/unit/client/group/run']),
  vitest('freed-messages', [
    'test/unit/client/consumer/freed-messages',
    'test/unit/base/rpc/grpc/socket-reads',
  ]),
  vitest('fetch-windows', ['test/unit/client/consumer/fetch-windows']),
  vitest('requests', ['test/unit/client/request']),
  vitest('pipelines', ['test/unit/client/transaction/pipeline']),
  property('transaction-log', 60),
  property('access', 1),
  vitest('renewals', [
    'test/unit/client/cluster/client-login',
    'test/unit/base/object-store/s3-store',
  ]),
  vitest('logins', ['test/unit/core/login']),
  vitest('access-schedules', ['test/unit/core/broker/access']),
  vitest('protobuf', ['test/unit/base/rpc/protobuf']),
  vitest('grpc-rights', [
    'test/unit/api/grpc/every-method',
    'test/unit/api/grpc/login-gate',
    'test/unit/client/rights',
  ]),
  vitest('kafka-rights', ['test/unit/api/kafka/rights', 'test/unit/api/kafka/connection-login']),
  vitest('console-rights', ['test/integration/console-rights', 'test/integration/console-login']),
  vitest('raft-transcripts', ['test/transcript/raft']),
  property('log', 200, 15),
  property('quorum', 300),
  property('quorum-cluster', 25),
  property('quorum-controller', 100),
  property('broker-lifecycle', 1),
  property('restored-majority', 16),
  property('forwarding', 30, 20),
  property('apply', 1),
  property('changing-requests', 1),
  property('classic-group', 300),
  property('codec', 1),
  property('read-back', 1),
  property('compaction', 60),
  property('compression', 1),
  property('coordinator', 1),
  property('divergence', 1),
  property('bootstrap', 40),
  property('group-cluster', 5, 4),
  property('kafka-connection', 1),
  property('kafka-log', 1),
  vitest('kafka-apis', ['test/unit/api/kafka/apis', 'test/unit/core/broker/produce']),
  vitest('admin-handlers', ['test/unit/api/grpc/admin-handlers']),
  vitest('fetch-sessions', [
    'test/property/kafka-fetch-sessions',
    'test/unit/api/kafka/apis/fetch-sessions',
  ]),
  property('kafka-messages', 1),
  property('key-index', 120),
  vitest('keys', ['test/unit/features/event-stores/broker']),
  property('api-codecs', 1),
  property('metadata', 1),
  property('modern-group', 1),
  property('peer-frames', 1),
  property('peer-hostile', 6),
  property('prefetch', 1),
  property('projections', 8),
  property('raft-hostile', 1),
  property('records', 1),
  property('shared-batches', 10),
  property('replication', 150, 10),
  property('schedule-window', 1),
  property('tail-checks', 300),
  kafkaVectors,
];

export const suites: ReadonlyMap<string, Suite> = new Map(all.map((suite) => [suite.name, suite]));

import { delay } from '../../../src/base/env/abortable.ts';
import { partitionName, type TopicPartition } from '../../../src/base/model/ids.ts';
import { orNothing } from '../../../src/client/admin/briefly.ts';
import { outcomesOf } from '../../../src/client/admin/failed-items.ts';
import { openClient } from '../../../src/client/client.ts';
import type { Client, HealthProblem } from '../../../src/client/main.ts';
import { recordingLogger } from '../../support/recording-logger.ts';
import type { Violation } from '../checkers/all.ts';
import { VOTERS } from './cluster-plan.ts';
import type { ClusterWorld } from './cluster-world.ts';
import { LastingFaults } from './lasting-faults.ts';
import { hasTinyBudget } from './tiny-budgets.ts';
import { TrialStops } from './trial-stops.ts';

const BLOCKED_MS = 30_000;
/** Longer than a node that has failed again and again is held back. */
const DAMPING_MS = 90_000;
const STEP_MS = 1_000;

const [COPIED, SINGLE] = ['probe.copied', 'probe.single'];

/** What the loads leave behind on purpose. */
export const OF_USERS: readonly string[] = [
  'clock-wrong',
  'files-set-aside',
  'few-copies',
  'minimum-too-high',
  'history-replaced',
  'queue-paused',
  'queue-holds-retention',
];

export const HEALTH_COUNTS: readonly string[] = [
  'health named partition-offline',
  'health allowed a stop',
];

interface Probe extends TopicPartition {
  readonly replicaIds: readonly number[];
}

/** Whether a problem tells why a partition serves no client. A missing copy does not. */
function explains({ kind, severity, nodeIds, partitions }: HealthProblem, probe: Probe): boolean {
  if (kind === 'no-controller') return true;
  // A voter's disk can hold up the quorum, which gives producers their ids.
  if (kind === 'disk-slow' && nodeIds.some((id) => VOTERS.includes(id))) return true;
  if (kind.startsWith('disk-') || kind === 'broker-silent' || kind === 'broker-degraded')
    return nodeIds.some((id) => probe.replicaIds.includes(id));
  return (
    (severity === 'critical' || kind === 'replica-damaged') &&
    partitions.includes(partitionName(probe))
  );
}

/** Holds the verdict on health against what clients experience. */
export class HealthChecks {
  readonly violations: Violation[] = [];
  readonly counts = new Map<string, number>();
  readonly #world: ClusterWorld;

  constructor(world: ClusterWorld) {
    this.#world = world;
  }

  /**
   * Once all has healed and damping has ended, health names no fault.
   *
   * @param trials they stop a node as soon as health succeeds
   */
  async expectNoProblem(trials?: TrialStops): Promise<void> {
    const endMs = this.#world.nowMs + DAMPING_MS;
    // Balancing is off here, so a node that has joined late, or that moves have left, stays empty.
    const expected = [...OF_USERS, 'broker-empty'];
    if (hasTinyBudget(this.#world)) expected.push('memory-low');
    for (;;) {
      const problems = await this.check();
      if (problems && (await trials?.afterCheck(problems))) return await this.expectNoProblem();
      const left = problems?.filter(({ kind }) => !expected.includes(kind));
      if (left?.length === 0) return;
      if (this.#world.nowMs > endMs)
        throw new Error(`all has healed, and health says: ${textOf(left)}`);
      await this.#world.cluster.pass(STEP_MS);
    }
  }

  /** Whenever a fault blocks a client for 30 s, health names it. Begins with all nodes stopped. */
  async expectBlocksNamed(only?: string): Promise<void> {
    const world = this.#world;
    const { cluster } = world;
    for (const id of world.ids) world.start(id);
    await this.expectNoProblem();
    const client = await cluster.run(this.#connect());
    const probes = await cluster.run(this.#createProbes(client));
    const random = world.scene.random.fork('lasting faults');
    const faults = new LastingFaults(world, random, probes.map(partitionName));
    const inflicted = await faults.inflict(only);

    const blocked = new Set(probes);
    for (const probe of probes) void this.#useUntilServed(client, probe, blocked);
    for (let ms = 0; ms < BLOCKED_MS && blocked.size > 0; ms += STEP_MS)
      await cluster.pass(STEP_MS);
    let problems = await this.check();
    // One check may meet a starved node just while it runs.
    if ([...blocked].some((probe) => !problems?.some((each) => explains(each, probe)))) {
      await cluster.pass(STEP_MS);
      const later = await this.check();
      problems = later?.concat(problems ?? []) ?? problems;
    }
    for (const probe of blocked) {
      const found = problems?.filter((each) => explains(each, probe)).map(({ kind }) => kind);
      // If no node serves, the command fails, and says so.
      const isDark = world.ids.every((id) => !cluster.node(id).server?.readiness.ready);
      const kinds = found ?? (isDark ? ['that no node answers'] : []);
      for (const kind of kinds) this.counts.set(`health named ${kind}`, 1);
      if (kinds.length > 0) continue;
      this.violations.push({
        checker: 'health names what blocks a client',
        problem: `${partitionName(probe)} is blocked by ${inflicted.join(' and ')}, and health says: ${textOf(problems)}`,
      });
    }
    blocked.clear();
    // Health may have missed a fault that blocks no client yet.
    if (problems !== undefined) await this.#trialStops().afterCheck(problems);

    faults.heal();
    await cluster.pass(STEP_MS);
    // A damaged single copy cannot heal.
    await cluster.run(
      outcomesOf(client.admin().deleteTopics([SINGLE], { purge: true, timeoutMs: DAMPING_MS })),
    );
    await this.expectNoProblem(this.#trialStops());
  }

  #trialStops(): TrialStops {
    const world = this.#world;
    return new TrialStops({
      world,
      voters: VOTERS,
      get image() {
        const images = world.ids.flatMap((id) => world.cluster.node(id).server?.image ?? []);
        return images.reduce((a, b) => (b.position > a.position ? b : a));
      },
      count: () => this.counts.set('health allowed a stop', 1),
      violate: (checker, problem) => this.violations.push({ checker, problem }),
    });
  }

  async #createProbes(client: Client): Promise<Probe[]> {
    const probes: Probe[] = [];
    const partitionCount = this.#world.ids.length;
    // The clocks of the nodes have jumped.
    const configs = { 'message.timestamp.type': 'LogAppendTime' };
    const producer = client.producer();
    for (const [name, replicationFactor] of [
      [COPIED, 3],
      [SINGLE, 1],
    ] as const) {
      await client.admin().createTopic({ name, partitionCount, replicationFactor, configs });
      for (const { partition, replicaIds } of (await client.admin().describeTopic(name))
        .partitions) {
        await producer.send({ topic: name, partition, value: 'first' });
        probes.push({ topic: name, partition, replicaIds });
      }
    }
    return probes;
  }

  /** Writes a record and reads the partition, again and again until both have worked. */
  async #useUntilServed(client: Client, probe: Probe, blocked: Set<Probe>): Promise<void> {
    const { topic, partition } = probe;
    const use = async (): Promise<boolean> => {
      await client.producer().send({ topic, partition, value: 'probe' });
      await Array.fromAsync(
        client.consumer({ topics: [{ topic, partition }], from: 'earliest', until: 'end' }),
      );
      return blocked.delete(probe);
    };
    while (blocked.has(probe) && !(await orNothing(use())))
      await delay(STEP_MS, this.#world.scene.env.timers);
  }

  /** With a new client, as the command has. Undefined if the check fails. */
  check(): Promise<readonly HealthProblem[] | undefined> {
    const check = async () => {
      await using client = await this.#connect();
      return (await client.admin().checkHealth()).problems;
    };
    return this.#world.cluster.run(orNothing(check()));
  }

  #connect(): Promise<Client> {
    const { scene, cluster } = this.#world;
    const options = {
      brokers: [...scene.brokers],
      logger: recordingLogger([]),
      ...(cluster.admin && { auth: cluster.admin }),
    };
    return openClient(options, { env: scene.env, transport: cluster.transport });
  }
}

export const textOf = (problems: readonly HealthProblem[] | undefined): string =>
  problems === undefined
    ? 'nothing, as it fails'
    : problems.map(({ cause }) => cause).join('; ') || 'all is well';

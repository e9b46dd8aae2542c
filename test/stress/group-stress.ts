import type { ChildProcess } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../../src/client/main.ts';
import { ClusterProcesses, until } from '../support/cluster-processes.ts';
import { GroupWorkers, SESSION_MS, WORK_GROUP, WORK_TOPIC } from '../support/group-workers.ts';
import {
  describePauses,
  handoversOf,
  overlap,
  repeatsOf,
  type SeenCommits,
  type Span,
  wasCommitted,
} from './group-figures.ts';

const PARTITIONS = 12;
const MEMBERS = 6;
const CHANGE_EVERY_MS = 2_000;
const RECORDS_A_SECOND = 2_000;

/**
 * Members of a group come, leave, freeze and die, and brokers die in between. Says whether each
 * acknowledged record was processed, and no committed one again.
 */
export async function stressGroups(minutes: number): Promise<boolean> {
  await using cluster = await ClusterProcesses.started();
  await using client = await cluster.connect();
  await client.admin().createTopic({ name: WORK_TOPIC, partitionCount: PARTITIONS });
  const workers = new GroupWorkers(cluster);
  for (let at = 0; at < MEMBERS; at++) workers.start();
  const endMs = Date.now() + minutes * 60_000;
  try {
    const [sent, commits, changes] = await Promise.all([
      produce(client, endMs),
      watchCommits(client, endMs),
      disturb(cluster, workers, endMs),
    ]);
    // The report counts what is missing.
    await until('all records are processed', () => workers.processed.size >= sent).catch(() => {});
    return report(workers, sent, commits, changes);
  } finally {
    await workers.killAll();
  }
}

/** Returns how many records were acknowledged. */
async function produce(client: Client, endMs: number): Promise<number> {
  const producer = client.producer({ value: 'string' });
  let sent = 0;
  while (Date.now() < endMs) {
    const batch = Array.from({ length: RECORDS_A_SECOND / 20 }, () => {
      const at = sent++;
      return producer.send({ topic: WORK_TOPIC, partition: at % PARTITIONS, value: `${at}` });
    });
    await Promise.all([sleep(50), ...batch]);
  }
  return sent;
}

async function watchCommits(client: Client, endMs: number): Promise<SeenCommits[]> {
  const seen: SeenCommits[] = [];
  while (Date.now() < endMs) {
    await sleep(100);
    // At first there is no group.
    const group = await client
      .admin()
      .describeGroup(WORK_GROUP)
      .catch(() => undefined);
    if (group === undefined) continue;
    const offsets = new Map(group.partitions.map(({ partition, offset }) => [partition, offset]));
    seen.push({ atMs: Date.now(), offsets });
  }
  return seen;
}

interface Changes {
  readonly count: number;
  readonly frozen: ReadonlySet<ChildProcess>;
  /** When a broker was down, or the group could not know yet that a member was gone. */
  readonly outages: readonly Span[];
}

async function disturb(
  cluster: ClusterProcesses,
  workers: GroupWorkers,
  endMs: number,
): Promise<Changes> {
  const frozen = new Set<ChildProcess>();
  const outages: Span[] = [];
  let count = 0;
  const signal = (worker: ChildProcess, name: NodeJS.Signals): void => {
    worker.kill(name);
    outages.push({ fromMs: Date.now(), untilMs: Date.now() + SESSION_MS });
  };
  const add = (): unknown => workers.start();
  const stop = (): unknown => workers.living[0]!.kill('SIGTERM');
  const kill = (): void => signal(workers.living[0]!, 'SIGKILL');
  const freeze = (): void => {
    const worker = workers.living[1]!;
    frozen.add(worker);
    signal(worker, 'SIGSTOP');
    setTimeout(() => worker.kill('SIGCONT'), 1.5 * SESSION_MS);
  };
  const killBroker = async (): Promise<void> => {
    const id = [...cluster.nodes.keys()][count % cluster.nodes.size]!;
    const fromMs = Date.now();
    await cluster.node(id).kill();
    await cluster.start(id);
    outages.push({ fromMs, untilMs: Date.now() });
  };
  const cycle = [add, stop, add, stop, add, freeze, kill, killBroker];
  for (; Date.now() < endMs; count++) {
    await sleep(CHANGE_EVERY_MS);
    await cycle[count % cycle.length]!();
  }
  return { count, frozen, outages };
}

function report(
  workers: GroupWorkers,
  sent: number,
  commits: readonly SeenCommits[],
  { count, frozen, outages }: Changes,
): boolean {
  const events = workers.events.toSorted((a, b) => a.atMs - b.atMs);
  const missed = sent - workers.processed.size;
  const repeats = repeatsOf(events);
  const committed = repeats.filter((event) => wasCommitted(event, commits));
  // A member that thaws works on until it notices that it is out.
  const wrong = committed.filter(({ worker }) => !frozen.has(worker));
  const handovers = handoversOf(events);
  const graceful = handovers.filter((each) => !outages.some((outage) => overlap(each, outage)));
  console.log(
    [
      `${sent} records acknowledged, ${missed} not processed, ${count} changes`,
      `${repeats.length} repeats: ${repeats.length - committed.length} after the last commit; before it ${committed.length - wrong.length} by thawed members and ${wrong.length} by others`,
      `graceful changes: ${describePauses(graceful)} (aim: p99 of 1000 ms)`,
      `with those during an outage: ${describePauses(handovers)}`,
    ].join('\n'),
  );
  return sent > 0 && commits.length > 0 && missed === 0 && wrong.length === 0;
}

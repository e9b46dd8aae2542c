import { type Client, connect, type Producer } from '../../src/client/main.ts';
import { brokerSettings } from '../../src/core/broker/broker-config.ts';
import type { ClusterNodes } from './nodes.ts';
import type { Wires } from './wires.ts';

export const TOPIC = 'records';
export const PARTITIONS = 6;
/** A record goes to each partition so often, whatever became of those before. */
const EVERY_MS = 10;
/** So long the load runs undisturbed before a fault, and after all partitions have got over it. */
const CALM_MS = 500;
const HEARTBEAT_MS = brokerSettings.heartbeatIntervalMs.default;

export interface RecordFailoverResult {
  /** Milliseconds of each fault in which the partition that was hit worst acknowledged nothing. */
  readonly times: ReadonlyMap<string, readonly number[]>;
  readonly acknowledged: number;
  readonly failed: number;
  readonly lost: number;
  readonly doubled: number;
}

/**
 * Kills, freezes, cuts off or restarts one node after the other, or kills and starts all at once,
 * while records go to all partitions in an open loop; and looks at the end which of those that were
 * acknowledged are there.
 */
export async function recordFailover(
  nodes: ClusterNodes,
  wires: Wires,
  rounds: number,
  canCut: boolean,
): Promise<RecordFailoverResult> {
  const client = await connect({ brokers: nodes.ids.map((id) => nodes.address(id)) });
  await client.admin().createTopic({ name: TOPIC, partitionCount: PARTITIONS });
  const load = new RecordLoad(client.producer({ value: 'string', lingerMs: 0 }));
  load.begin();
  // A freeze lengthens the node's session timeout, so a restart must follow before the next cut.
  const kinds = ['kill', ...(canCut ? ['cut'] : []), 'freeze', 'restart', 'outage'];
  const times = new Map<string, number[]>();
  for (let round = 0; round < rounds * kinds.length; round++) {
    await untilInSync(client, nodes.ids.length);
    // Every node has to lead something when it is hit.
    await client.admin().electLeaders();
    // After a fixed pause, the fault would always come at the same time between two heartbeats.
    await delay(CALM_MS + Math.random() * HEARTBEAT_MS);
    await load.drained();
    const kind = kinds[round % kinds.length]!;
    const victim = nodes.ids[Math.floor(round / kinds.length) % nodes.ids.length]!;
    const fromMs = performance.now();
    const undo = await inject(kind, victim, nodes, wires);
    await delay(CALM_MS);
    await load.drained();
    await delay(CALM_MS);
    const took = load.longestSilence(fromMs);
    times.set(kind, [...(times.get(kind) ?? []), took]);
    console.error(`round ${round + 1}: ${kind} of node ${victim}: ${took.toFixed(0)} ms`);
    await undo();
  }
  await untilInSync(client, nodes.ids.length);
  const { acknowledged, failed } = await load.end();
  const found = await readBack(client);
  const lost = [...acknowledged].filter((value) => !found.has(value)).length;
  const doubled = [...found.values()].filter((count) => count > 1).length;
  await client.close();
  return { times, acknowledged: acknowledged.size, failed, lost, doubled };
}

/** Returns what ends the fault. */
async function inject(
  kind: string,
  id: number,
  nodes: ClusterNodes,
  wires: Wires,
): Promise<() => Promise<void>> {
  if (kind === 'kill') {
    nodes.signal(id, 'SIGKILL');
    return () => nodes.start(id);
  }
  if (kind === 'outage') {
    await nodes.close();
    await Promise.all(nodes.ids.map((each) => nodes.start(each)));
    return async () => {};
  }
  if (kind === 'freeze') {
    nodes.signal(id, 'SIGSTOP');
    return async () => nodes.signal(id, 'SIGCONT');
  }
  if (kind === 'cut') {
    wires.cut(id);
    return async () => wires.mend(id);
  }
  await nodes.end(id, 'SIGTERM');
  await nodes.start(id);
  return async () => {};
}

export async function untilInSync(client: Client, replicas: number): Promise<void> {
  for (let attempt = 0; attempt < 600; attempt++) {
    const [topic] = await client.admin().describeTopics([TOPIC]);
    if (topic!.partitions.every(({ isrIds }) => isrIds.length === replicas)) return;
    await delay(100);
  }
  throw new Error('the replicas do not come into sync again');
}

async function readBack(client: Client): Promise<Map<string, number>> {
  const found = new Map<string, number>();
  const from = { from: 'earliest', until: 'end', value: 'string' } as const;
  for await (const { value } of client.consumer({ topics: [TOPIC], ...from })) {
    found.set(value!, (found.get(value!) ?? 0) + 1);
  }
  return found;
}

/** Sends records in an open loop. */
export class RecordLoad {
  readonly #producer: Producer<unknown, string>;
  readonly #acknowledged = new Set<string>();
  /** When each partition has acknowledged something. */
  readonly #times: number[][] = Array.from({ length: PARTITIONS }, () => []);
  readonly #pending = new Set<Promise<void>>();
  #timer: NodeJS.Timeout | undefined;
  #count = 0;
  #failed = 0;

  constructor(producer: Producer<unknown, string>) {
    this.#producer = producer;
  }

  begin(): void {
    this.#timer = setInterval(() => {
      for (let partition = 0; partition < PARTITIONS; partition++) this.#send(partition);
    }, EVERY_MS);
  }

  /** Of the partition that was silent longest since then. */
  longestSilence(fromMs: number): number {
    const now = performance.now();
    return Math.max(
      ...this.#times.map((times) => {
        let before = fromMs;
        let longest = 0;
        for (const at of [...times.filter((each) => each > fromMs), now]) {
          longest = Math.max(longest, at - before);
          before = at;
        }
        return longest;
      }),
    );
  }

  /** Resolves when all records that were sent so far have an outcome. */
  async drained(): Promise<void> {
    await Promise.all(this.#pending);
  }

  async end(): Promise<{ readonly acknowledged: ReadonlySet<string>; readonly failed: number }> {
    clearInterval(this.#timer);
    await this.drained();
    return { acknowledged: this.#acknowledged, failed: this.#failed };
  }

  #send(partition: number): void {
    const value = `${this.#count++}`;
    const sent = this.#producer.send({ topic: TOPIC, partition, value }).then(
      () => {
        this.#acknowledged.add(value);
        this.#times[partition]!.push(performance.now());
      },
      () => {
        this.#failed++;
      },
    );
    this.#pending.add(sent);
    void sent.finally(() => this.#pending.delete(sent));
  }
}

const delay = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

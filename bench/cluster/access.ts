import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Client, connect, type Producer } from '../../src/client/main.ts';
import { sleep, timedPart } from '../load/clock.ts';
import { emptyListeners, LoginFlooder } from './login-flood.ts';
import { ProbedNodes } from './probed-nodes.ts';

const ACLS = 100_000;
const PARTITIONS = 3;
const QUOTA = { bytesPerSecond: 2_000_000, seconds: 30 };
const FLOOD = { perSecond: 1_000, seconds: 3, port: 9092 };
const EMPTY_PORT = 9091;
/** Short turns, so that both modes meet the same state of the disk and of the machine. */
const TURNS = { seconds: 0.2, pairsInRound: 10, settleMs: 30 };
const password = 'of the bench';

const quantile = (values: readonly number[], share: number): number =>
  values.toSorted((a, b) => a - b)[Math.floor(share * (values.length - 1))]!;

interface Site {
  readonly nodes: ProbedNodes;
  readonly root: Client;
  readonly shop: Client;
  readonly rounds: number;
}

/** What access control costs, and how exactly it works. */
export async function runAccess(
  folder: string,
  parts: readonly string[],
  rounds: number,
): Promise<number> {
  const file = join(folder, 'access.json');
  const grants = [{ user: 'shop', producer: 'shop.*', consumer: 'shop.*' }];
  writeFileSync(file, JSON.stringify({ users: { admin: password, shop: password }, grants }));
  const nodes = new ProbedNodes(folder, [
    ...[`access.file=${file}`, 'access.mode=enforce', 'super.users=User:admin'],
    ...[
      `kafka.listeners=SASL_PLAINTEXT://HOST:${FLOOD.port}`,
      'log.retention.bytes=200MiB',
      'log.segment.bytes=100MiB',
    ],
  ]);
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => nodes.close());
  await Promise.all(nodes.ids.map((id) => nodes.start(id)));
  const brokers = nodes.ids.map((id) => nodes.address(id));
  const as = async (username: string) =>
    cleanup.use(await connect({ brokers, auth: { username, password } }));
  const site = { nodes, root: await as('admin'), shop: await as('shop'), rounds };
  await fill(site);
  for (const [name, measure] of Object.entries({ revocation, logins, quotas, throughput }))
    if (parts.length === 0 || parts.includes(name)) await measure(site);
  return 0;
}

/** Half of the ACLs are those of the producer, with prefixes of many lengths. */
async function fill({ root, nodes }: Site): Promise<void> {
  const admin = root.admin();
  const grants = Array.from({ length: ACLS }, (_, n) => ({
    user: n % 2 === 0 ? 'shop' : `user-${n % 5_000}`,
    operation: 'Write' as const,
    topic: n % 4 < 2 ? `other-${n}` : `${n}${'.'.repeat(n % 30)}*`,
  }));
  const filling = timedPart();
  await admin.grant(grants);
  const { fromUs, seconds } = filling();
  const pause = (sinceUs: number): string =>
    `longest pause of a node ${nodes.longestPauseSince(sinceUs).longestOwnMs.toFixed(0)} ms`;
  console.log(`${ACLS} ACLs created in ${seconds.toFixed(1)} s; ${pause(fromUs)}`);
  const listing = timedPart();
  const { length } = await admin.listAcls();
  console.log(`${length} listed in ${listing().seconds.toFixed(1)} s; ${pause(listing().fromUs)}`);
}

async function newTopic(
  { root }: Site,
  name: string,
  partitionCount = PARTITIONS,
): Promise<string> {
  return (await root.admin().createTopic({ name, partitionCount })).name;
}

/** Sends as fast as it can, with so many calls under way. */
async function sendFor(
  producer: Producer,
  topic: string,
  seconds: number,
  { bytes = 100, atOnce = 2_000, calls = 8 },
): Promise<{ readonly sent: number; readonly perSecond: number }> {
  const records = Array(atOnce).fill({ topic, value: new Uint8Array(bytes) });
  const sending = timedPart();
  let sent = 0;
  const loop = async (): Promise<void> => {
    for (; sending().seconds < seconds; sent += atOnce) await producer.sendBatch(records);
  };
  await Promise.all(Array.from({ length: calls }, loop));
  return { sent, perSecond: sent / sending().seconds };
}

/** The time for which the main threads of the nodes have run, in ns. Linux only. */
const cpuOf = (nodes: ProbedNodes): number =>
  nodes.ids.reduce(
    (sum, id) =>
      sum + Number.parseInt(readFileSync(`/proc/${nodes.pid(id)}/schedstat`, 'utf8'), 10),
    0,
  );

/** The geometric mean, with its 95 % confidence interval. */
function meanOf(ratios: readonly number[]): string {
  const logs = ratios.map(Math.log);
  const mean = logs.reduce((sum, log) => sum + log) / logs.length;
  const variance = logs.reduce((sum, log) => sum + (log - mean) ** 2, 0) / (logs.length - 1);
  const error = 1.96 * Math.sqrt(variance / logs.length);
  const [middle, low, high] = [0, -error, error].map((by) => Math.exp(mean + by).toFixed(3));
  return `${middle} (${low} to ${high})`;
}

async function throughput(site: Site): Promise<void> {
  const { root, shop, nodes, rounds } = site;
  const topic = await newTopic(site, 'shop.orders.of-this-year.all-countries');
  const loads = { 'large batches': {}, 'single records': { atOnce: 1, calls: 3 } };
  for (const [name, load] of Object.entries(loads)) {
    await using producer = shop.producer();
    const turn = async (mode: string, seconds = TURNS.seconds) => {
      await root.admin().alterBrokerConfigs({ set: { 'access.mode': mode } }, { force: true });
      await sleep(TURNS.settleMs);
      const before = cpuOf(nodes);
      const { sent, perSecond } = await sendFor(producer, topic, seconds, load);
      return { perSecond, cpu: (cpuOf(nodes) - before) / sent };
    };
    for (const mode of ['off', 'enforce']) await turn(mode, 2);
    const [rates, cpus]: [number[], number[]] = [[], []];
    for (let pair = 0; pair < rounds * TURNS.pairsInRound; pair++) {
      const offFirst = pair % 2 === 0 ? await turn('off') : undefined;
      const enforce = await turn('enforce');
      const off = offFirst ?? (await turn('off'));
      rates.push(enforce.perSecond / off.perSecond);
      cpus.push(enforce.cpu / off.cpu);
    }
    console.log(
      `${name}, enforce to off: throughput ${meanOf(rates)} (aim: 0.97); the nodes' CPU for a record ${meanOf(cpus)}`,
    );
  }
  await root.admin().alterBrokerConfigs({ set: { 'access.mode': 'enforce' } });
}

/** From the call that revokes until the readers at all three brokers have been told. */
async function revocation(site: Site): Promise<void> {
  const topic = await newTopic(site, 'lent');
  const grant = { user: 'shop', consumer: topic };
  const times: number[] = [];
  for (let round = 0; round < 100; round++) {
    await site.root.admin().grant(grant);
    await sleep(50);
    const readers = Array.from({ length: PARTITIONS }, (_, partition) =>
      Array.fromAsync(
        site.shop.consumer({ topics: [{ topic, partitions: [partition] }], from: 'earliest' }),
      ).catch((error) => {
        if (error.code !== 'TOPIC_AUTHORIZATION_FAILED') throw error;
      }),
    );
    await sleep(100);
    const revoking = timedPart();
    const revoked = site.root.admin().revoke(grant);
    await Promise.all(readers);
    times.push(1000 * revoking().seconds);
    await revoked;
  }
  const [p50, p99, most] = [0.5, 0.99, 1].map((share) => quantile(times, share).toFixed(0));
  console.log(
    `a revocation ends the streams at all brokers after ${p50} ms at p50, ${p99} at p99, ${most} at most (aim: 100)`,
  );
}

async function quotas(site: Site): Promise<void> {
  const { root, shop } = site;
  const { bytesPerSecond, seconds } = QUOTA;
  const bytes = 10_000;
  const topic = await newTopic(site, 'shop.limited', 1);
  // The reader must not wait for the writer.
  const backlog = Array(100).fill({ topic, value: new Uint8Array(bytes) });
  const producer = root.producer();
  for (let sent = 0; sent < bytesPerSecond * seconds; sent += 100 * bytes)
    await producer.sendBatch(backlog);
  await root
    .admin()
    .setQuota(
      { user: 'shop' },
      { producerByteRate: bytesPerSecond, consumerByteRate: bytesPerSecond },
    );
  const read = async (): Promise<number> => {
    const reading = timedPart();
    let count = 0;
    for await (const _ of shop.consumer({ topics: [topic], from: 'earliest' })) {
      if (reading().seconds > seconds) break;
      count++;
    }
    return count / reading().seconds;
  };
  await using limited = shop.producer();
  const rates = await Promise.all([
    sendFor(limited, topic, seconds, { bytes, atOnce: 10, calls: 4 }).then(
      ({ perSecond }) => perSecond,
    ),
    read(),
  ]);
  await root.admin().setQuota({ user: 'shop' }, { producerByteRate: null, consumerByteRate: null });
  const [written, got] = rates.map((rate) => ((rate * bytes) / bytesPerSecond).toFixed(3));
  console.log(
    `over ${seconds} s a producer has ${written} of its quota, and a consumer ${got} (aim: 0.95 to 1.05)`,
  );
}

async function logins(site: Site): Promise<void> {
  const topic = await newTopic(site, 'shop.steady');
  const producer = site.shop.producer({ value: 'string', lingerMs: 0 });
  const p99During = async (work: Promise<unknown>): Promise<number> => {
    const times: Promise<number>[] = [];
    const timer = setInterval(() => {
      const sending = timedPart();
      const record = { topic, partition: times.length % PARTITIONS, value: 'x' };
      times.push(producer.send(record).then(() => 1000 * sending().seconds));
    }, 5);
    await work.finally(() => clearInterval(timer));
    return quantile(await Promise.all(times), 0.99);
  };
  const hosts = site.nodes.ids.map((id) => site.nodes.address(id).split(':')[0]!);
  await using flooder = new LoginFlooder();
  await using _ = await emptyListeners(hosts, EMPTY_PORT);
  const flood = async (given: string | undefined, port = FLOOD.port): Promise<void> => {
    const passed = await flooder.run({ ...FLOOD, port, hosts, user: 'shop', password: given });
    const expected = given === undefined ? 0 : FLOOD.perSecond * FLOOD.seconds;
    if (passed !== expected) console.log(`${passed} logins have passed, not ${expected}`);
  };
  const loads = {
    calm: () => sleep(1000 * FLOOD.seconds),
    empty: () => flood(password, EMPTY_PORT),
    right: () => flood(password),
    wrong: () => flood(undefined),
  };
  const p99s = new Map(Object.keys(loads).map((name) => [name, [] as number[]]));
  // Round 0 warms the code up.
  for (let round = 0; round <= site.rounds; round++) {
    for (const [name, load] of Object.entries(loads)) {
      const p99 = await p99During(load());
      if (round > 0) p99s.get(name)!.push(p99);
    }
    // It waits behind the wrong passwords that are not hashed yet.
    await Promise.all(site.nodes.ids.map((id) => failLogin(site.nodes.address(id))));
  }
  const usual = quantile(p99s.get('calm')!, 0.5);
  console.log(
    `a producer's p99 beside ${FLOOD.perSecond} logins a second (aim: twice the calm one)`,
  );
  for (const [name, values] of p99s) {
    const [least, median, most] = [0, 0.5, 1].map((share) => quantile(values, share));
    console.log(
      `  ${name}: ${(median! / usual).toFixed(2)} times; median ${median!.toFixed(1)} ms, from ${least!.toFixed(1)} to ${most!.toFixed(1)}`,
    );
  }
}

const failLogin = (broker: string): Promise<void> =>
  connect({ brokers: [broker], auth: { username: 'shop', password: 'the last wrong one' } }).then(
    (client) => client.close(),
    () => {},
  );

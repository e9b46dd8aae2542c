import { readdirSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Saturation } from '../../bench/load/saturation.ts';
import { type Client, type Consumer, connect } from '../../src/client/main.ts';
import type { ClusterProcesses } from '../support/cluster-processes.ts';
import { BrokerProcess, TemporaryFolder } from '../support/processes.ts';
import { type Extent, type Load, SURVIVOR, type Subject, threeNodes } from './cluster-faults.ts';
import { stressGroups } from './group-stress.ts';
import { Ledger, Reading, type Verdict } from './ledger.ts';
import { overload } from './overload.ts';
import { type Gauges, gaugesOf, stayFlat } from './resources.ts';
import { runWorkloads, WORKLOADS } from './workloads/all.ts';
import { DRAIN_MS } from './workloads/workload.ts';

const USAGE = `usage: npm run stress -- [--minutes M] [--partitions N] [--kill-every SECONDS]
       npm run stress -- --cluster [--faults N | --minutes M] [--partitions N]
       npm run stress -- --groups [--minutes M]
       npm run stress -- --overload [--minutes M]`;
const TOPIC = 'stress';
const KEYS = 10_000;
const VALUE_BYTES = 100;
const FULL_LOAD: Pace = { senders: 16_384, restMs: 0 };
/** At most 2,000 records a second, so that an hour of them fits on any disk. */
const STEADY_LOAD: Pace = { senders: 200, restMs: 100 };

interface Pace {
  readonly senders: number;
  /** How long each sender rests before a record. */
  readonly restMs: number;
}

interface StressOptions {
  readonly minutes: number;
  readonly partitions: number;
  readonly killEverySeconds: number;
  readonly overload: boolean;
  readonly groups: boolean;
  /** Three nodes, and faults of many kinds in place of kills. */
  readonly extent: Extent | undefined;
}

async function loneBroker(everyMs: number, forMs: number): Promise<Subject> {
  const folder = new TemporaryFolder();
  const broker = new BrokerProcess(`${folder.path}/data`);
  await broker.start();
  return {
    brokers: [broker.address],
    disturb: () => killUntil(broker, everyMs, performance.now() + forMs),
    async [Symbol.asyncDispose]() {
      await broker.kill();
      folder[Symbol.dispose]();
    },
  };
}

/** Value: number of the key, number of the record, and both again at its end. */
function makeValue(key: number, number: number): Uint8Array {
  const value = new Uint8Array(VALUE_BYTES);
  const view = new DataView(value.buffer);
  for (const at of [0, VALUE_BYTES - 8]) {
    view.setUint32(at, key);
    view.setUint32(at + 4, number);
  }
  return value;
}

/**
 * Sends keyed records as fast as the load lets it until the faults are over and all are
 * acknowledged.
 */
async function produce(
  client: Client,
  ledger: Ledger,
  pace: Pace,
  load: Load,
  end: Promise<unknown>,
): Promise<void> {
  await using producer = client.producer({ key: 'string' });
  let sent = 0;
  const send = async (): Promise<void> => {
    const restMs = pace.restMs + load.restMs;
    if (restMs > 0) await sleep(restMs);
    // Every key comes round, neighbours land in different partitions.
    const key = (sent++ * 7919) % KEYS;
    const number = ledger.send(key);
    const place = await producer.send({
      topic: TOPIC,
      key: `key-${key}`,
      value: makeValue(key, number),
    });
    ledger.acknowledge(key, number, place);
  };
  await new Saturation(send, pace.senders).runUntil(end);
}

/** Reads until the consumer is closed or has come to its end. */
async function read(consumer: Consumer<'string', 'bytes'>, reading: Reading): Promise<void> {
  for await (const { records } of consumer.batches()) {
    for (const record of records) {
      const value = record.value!;
      const view = new DataView(value.buffer, value.byteOffset, value.byteLength);
      const [key, number] = [view.getUint32(0), view.getUint32(4)];
      const isWhole =
        value.length === VALUE_BYTES &&
        record.key === `key-${key}` &&
        view.getUint32(VALUE_BYTES - 8) === key &&
        view.getUint32(VALUE_BYTES - 4) === number;
      if (!isWhole) throw new Error(`a record is not as it was sent: ${JSON.stringify(record)}`);
      reading.read(key, number, record);
    }
  }
}

/**
 * kill -9 and start again, over and over, so often that half of the time at least there is a
 * service; resolves with the number of kills, and leaves it running.
 */
async function killUntil(broker: BrokerProcess, everyMs: number, endMs: number): Promise<number> {
  const isOver = (): boolean => performance.now() >= endMs;
  let dueMs = performance.now() + everyMs;
  for (let kills = 0; ; kills++) {
    while (!isOver() && performance.now() < dueMs) await sleep(20);
    if (isOver()) return kills;
    dueMs += everyMs;
    await broker.kill();
    await broker.start();
    dueMs = Math.max(dueMs, performance.now() + everyMs / 2);
  }
}

function gaugesOfRun(cluster: ClusterProcesses): Gauges {
  const files = (): number =>
    readdirSync(cluster.dataDir(SURVIVOR), { recursive: true }).filter(
      (name) => !name.includes(`${TOPIC}-`),
    ).length;
  return {
    ...gaugesOf(`node ${SURVIVOR}`, () => cluster.node(SURVIVOR).pid),
    [`node ${SURVIVOR}, files outside the topic that grows`]: files,
    ...gaugesOf('the clients', () => process.pid),
  };
}

async function stress(options: StressOptions): Promise<boolean> {
  const { minutes, partitions, killEverySeconds, extent } = options;
  await using subject =
    extent === undefined
      ? await loneBroker(killEverySeconds * 1_000, minutes * 60_000)
      : await threeNodes(TOPIC, extent);
  const interrupted = async (): Promise<void> => {
    await subject[Symbol.asyncDispose]();
    process.exit(130);
  };
  process.once('SIGINT', interrupted).once('SIGTERM', interrupted);
  await using client = await connect({ brokers: subject.brokers });
  const configs = { 'segment.bytes': 8 * 1024 * 1024 };
  await client.admin().createTopic({ name: TOPIC, partitionCount: partitions, configs });
  const { cluster } = subject;
  const isTimed = extent !== undefined && 'ms' in extent;
  if (cluster) for (const workload of Object.values(WORKLOADS)) await workload.prepare(client);

  const ledger = new Ledger(KEYS);
  const along = new Reading(KEYS);
  const follower = client.consumer({ topics: [TOPIC], from: 'earliest', key: 'string' });
  const following = read(follower, along);
  const startedMs = performance.now();
  const load = { restMs: 0 };
  const disturbing = subject.disturb(client, load);
  const over = new AbortController();
  const { signal } = over;
  const producing = produce(client, ledger, isTimed ? STEADY_LOAD : FULL_LOAD, load, disturbing)
    .then(() => (performance.now() - startedMs) / 1_000)
    .finally(() => over.abort());
  // A reader that fails ends the run.
  const [seconds, ...verdicts] = await Promise.race([
    Promise.all([
      producing,
      !cluster || runWorkloads({ client, cluster, signal }),
      !isTimed || process.platform !== 'linux' || stayFlat(gaugesOfRun(cluster!), signal),
    ]),
    following.then(() => {
      throw new Error('the reader ended before its time');
    }),
  ]);
  const faults = await disturbing;

  const lateMs = performance.now() + DRAIN_MS;
  while (along.total < ledger.total && performance.now() < lateMs) await sleep(20);
  await follower.close();
  await following;
  const again = new Reading(KEYS);
  await read(
    client.consumer({ topics: [TOPIC], from: 'earliest', until: 'end', key: 'string' }),
    again,
  );

  console.log(
    `${ledger.total} records acknowledged in ${seconds.toFixed(0)} s (${Math.round(ledger.total / seconds)} a second), ${partitions} partitions, ${KEYS} keys, ${faults} faults`,
  );
  verdicts.push(report('read along', along, ledger), report('read again', again, ledger));
  // A start that takes long leaves time for fewer.
  const inCluster = extent && ('faults' in extent ? extent.faults : 1);
  const wanted = inCluster ?? Math.floor(seconds / killEverySeconds / 4);
  if (faults < wanted) console.log(`void: ${faults} faults, at least ${wanted} were to come`);
  return verdicts.every((isRight) => isRight) && faults >= wanted && ledger.total > 0;
}

function report(name: string, reading: Reading, ledger: Ledger): boolean {
  const verdict: Verdict = reading.verdict(ledger);
  const { lost, duplicated, reordered, misplaced } = verdict;
  console.log(
    `${name}: ${reading.total} records, ${lost} lost, ${duplicated} duplicated, ${reordered} reordered${misplaced === 0 ? '' : ', some elsewhere than acknowledged'}`,
  );
  return reading.total === ledger.total && Object.values(verdict).every((count) => count === 0);
}

function parseArguments(args: readonly string[]): StressOptions {
  const { values } = parseArgs({
    args: [...args],
    options: {
      overload: { type: 'boolean', default: false },
      groups: { type: 'boolean', default: false },
      cluster: { type: 'boolean', default: false },
      faults: { type: 'string' },
      minutes: { type: 'string' },
      partitions: { type: 'string' },
      'kill-every': { type: 'string' },
    },
  });
  const number = (
    name: 'minutes' | 'partitions' | 'kill-every' | 'faults',
    missing: number,
  ): number => {
    const value = Number(values[name] ?? missing);
    if (Number.isFinite(value) && value > 0) return value;
    throw new Error(`--${name} is a number above 0, not ${values[name]}`);
  };
  if (values.faults !== undefined && values.minutes !== undefined)
    throw new Error('--faults and --minutes both say when the run ends; give one of them');
  const minutes = number('minutes', values.overload ? 0.5 : 5);
  const extent =
    values.minutes === undefined ? { faults: number('faults', 20) } : { ms: minutes * 60_000 };
  return {
    overload: values.overload,
    groups: values.groups,
    extent: values.cluster ? extent : undefined,
    minutes,
    partitions: number('partitions', 4),
    killEverySeconds: number('kill-every', 5),
  };
}

let options: StressOptions;
try {
  options = parseArguments(process.argv.slice(2));
} catch (error) {
  console.error(`${(error as Error).message}\n${USAGE}`);
  process.exit(2);
}
const isRight = options.overload
  ? await overload(options.minutes * 60)
  : options.groups
    ? await stressGroups(options.minutes)
    : await stress(options);
process.exitCode = isRight ? 0 : 1;

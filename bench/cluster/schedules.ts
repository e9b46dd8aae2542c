import { mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { type Client, connect } from '../../src/client/main.ts';
import { sleep, timedPart } from '../load/clock.ts';
import { watchResident } from '../run/resident.ts';
import { ENTRY } from './nodes.ts';
import { buildRevision } from './pauses.ts';
import { ProbedNodes } from './probed-nodes.ts';

const topic = 'due';
const VALUE_BYTES = 200;
const DUE_PER_SECOND = 10_000;
/** Records are due for so long before a node is killed, and for so long after. */
const [STEADY_SECONDS, FAILOVER_SECONDS] = [40, 15];
const SETTLE_SECONDS = 3;
/** This share of the records is due tomorrow. Its second half tells how long the others will take. */
const TRIAL_SHARE = 0.125;
const LEAST_RECORDS = 800_000;
/** So many calls are awaited together, in each of so many producers. */
const [AT_ONCE, PRODUCERS] = [4_000, 3];
/** A prime above any count, so that its multiples hit each number once. */
const STRIDE = 179_424_673;
const MAX_WAIT_MS = 120_000;

/**
 * Returns the exit code.
 *
 * @param revision its nodes run afterwards, as one cluster fills the machine
 */
export async function runSchedules(
  folder: string,
  records: number,
  revision: string | undefined,
): Promise<number> {
  if (!(records >= LEAST_RECORDS)) throw new Error(`--records must be ${LEAST_RECORDS} or more`);
  const entries = new Map([['this tree', ENTRY]]);
  if (revision !== undefined) entries.set(revision, buildRevision(folder, revision));
  const results = [];
  for (const [name, entry] of entries) {
    console.log(`${name}:`);
    const own = join(folder, 'cluster');
    mkdirSync(own);
    results.push(await measure(new ProbedNodes(own, [], entry), records));
    rmSync(own, { recursive: true });
  }
  const [own, other] = results;
  if (other !== undefined)
    console.log(
      `p99 is ${(own!.p99Ms / other.p99Ms).toFixed(3)} of that of ${revision} (aim: 0.1)`,
    );
  return results.every(({ isRight }) => isRight) ? 0 : 1;
}

/**
 * Schedules records in random order, so that 10,000 are due each second from about the time when
 * the last is stored. Lateness is the time until a consumer has a record.
 */
async function measure(nodes: ProbedNodes, records: number) {
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(() => nodes.close());
  await Promise.all(nodes.ids.map((id) => nodes.start(id)));
  const client = cleanup.use(await connect({ brokers: nodes.ids.map((id) => nodes.address(id)) }));
  await client.admin().createTopic({ name: topic, partitionCount: 3 });
  const phase = watch(nodes, cleanup);

  const tomorrowMs = Date.now() + 86_400_000;
  const half = Math.floor((TRIAL_SHARE * records) / 2);
  await fill(client, half, () => tomorrowMs);
  const trial = timedPart();
  await fill(client, half, () => tomorrowMs);
  const count = records - 2 * half;
  const startMs = Date.now() + Math.ceil((1_100 * count * trial().seconds) / half);
  const dueOf = (n: number): number => startMs + Math.floor((1000 * n) / DUE_PER_SECOND);
  const filling = timedPart();
  const arrivals = read(client, count, dueOf);
  await fill(client, count, dueOf);
  console.log(
    `${records} records scheduled, ${(count / filling().seconds).toFixed(0)} a second; ${phase()}`,
  );

  const first = Math.ceil(
    (Math.max(0, Date.now() - startMs) / 1000 + SETTLE_SECONDS) * DUE_PER_SECOND,
  );
  const killed = first + STEADY_SECONDS * DUE_PER_SECOND;
  const end = killed + FAILOVER_SECONDS * DUE_PER_SECOND;
  if (end > count)
    throw new Error('scheduling has slowed down, so too few records are left; run it again');
  await sleep(dueOf(first) - Date.now());
  phase();
  await sleep(dueOf(killed) - Date.now());
  const steady = phase();
  await nodes.end(nodes.ids[0]!, 'SIGKILL');
  await sleep(dueOf(end) - Date.now());
  const lateMs = arrivals.lateMs.subarray(0, end);
  while (lateMs.includes(Number.POSITIVE_INFINITY) && Date.now() < dueOf(end) + MAX_WAIT_MS)
    await sleep(500);
  const doubled = await arrivals.stop();

  // What was under way at the kill belongs to the failover.
  const before = lateMs.slice(first, killed - DUE_PER_SECOND).sort();
  const after = lateMs.slice(killed - DUE_PER_SECOND).sort();
  const at = (share: number): number => before[Math.floor(share * (before.length - 1))]!;
  const early = arrivals.lateMs.filter((ms) => ms < 0).length;
  const missing = lateMs.filter((ms) => ms === Number.POSITIVE_INFINITY).length;
  console.log(
    `${DUE_PER_SECOND} due a second: late by ${at(0.5)} ms at p50, ${at(0.99)} ms at p99, ${at(1)} ms at most; ${steady}`,
  );
  console.log(`kill -9 of a node: the latest record was ${after.at(-1)} ms late; ${phase()}`);
  console.log(`${missing} records are missing, ${doubled} came twice, ${early} came early`);
  return { p99Ms: at(0.99), isRight: missing + doubled + early === 0 };
}

/** Each call of the result tells the most memory and the longest pause since the call before. */
function watch(nodes: ProbedNodes, cleanup: AsyncDisposableStack): () => string {
  let part = timedPart();
  const resident = cleanup.use(watchResident(nodes.ids.map((id) => nodes.pid(id))));
  return () => {
    const { longestMs, mostCpuMs } = nodes.longestPauseSince(part().fromUs);
    const text = `most memory of a node ${(resident.mostBytes / 1e6).toFixed(0)} MB (aim: 300), longest pause ${longestMs.toFixed(0)} ms (aim: 100), most CPU in a pause ${mostCpuMs.toFixed(0)} ms`;
    part = timedPart();
    resident.mostBytes = 0;
    return text;
  };
}

/** The value of each record begins with its number. */
async function fill(client: Client, count: number, dueOf: (n: number) => number): Promise<void> {
  let next = 0;
  const value = Buffer.alloc(VALUE_BYTES);
  const work = async (): Promise<void> => {
    await using producer = client.producer();
    while (next < count) {
      const calls = [];
      for (const end = Math.min(count, next + AT_ONCE); next < end; next++) {
        const n = (next * STRIDE) % count;
        value.writeUInt32BE(n);
        calls.push(producer.schedule({ topic, value, at: dueOf(n) }));
      }
      await Promise.all(calls);
    }
  };
  await Promise.all(Array.from({ length: PRODUCERS }, work));
}

function read(client: Client, count: number, dueOf: (n: number) => number) {
  const lateMs = new Float32Array(count).fill(Number.POSITIVE_INFINITY);
  const consumer = client.consumer({ topics: [topic], from: 'earliest' });
  let doubled = 0;
  const reading = (async () => {
    for await (const { records } of consumer.batches()) {
      const nowMs = Date.now();
      for (const { value } of records) {
        const n = new DataView(value!.buffer, value!.byteOffset).getUint32(0);
        if (Number.isFinite(lateMs[n])) doubled++;
        else lateMs[n] = nowMs - dueOf(n);
      }
    }
  })();
  /** Resolves with the number of records that came twice. */
  const stop = (): Promise<number> => Promise.all([reading, consumer.close()]).then(() => doubled);
  reading.catch(() => {});
  return { lateMs, stop };
}

import assert from 'node:assert/strict';
import { type ChildProcess, fork } from 'node:child_process';
import { readFileSync, statfsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, json } from '../../../src/client/main.ts';
import type { Plan } from '../../../src/features/backup/restore.ts';
import type { Destination } from '../../support/backup-drill.ts';
import { ClusterProcesses, LONG_SESSIONS, until } from '../../support/cluster-processes.ts';
import { finished, TemporaryFolder, varveWith } from '../../support/processes.ts';
import { MissingToolchainError } from '../check.ts';
import { checkHistory, writeHistory } from './history.ts';

const FILE = new URL('../../../node_modules/vega-datasets/data/flights-200k.json', import.meta.url);
const EVERY_MS = 30_000;
const APPEND_FLIGHTS = 100;
/** At this pace flights are left when the site is lost. */
const APPEND_MS = 40;
const WAIT_MS = 300_000;

interface Flight {
  readonly number: number;
  readonly distance: number;
}

const codecs = { key: 'string', value: json<Flight>() } as const;

/**
 * 200,000 flights go through a store, a queue and a pipeline, with a continuous, encrypted backup.
 * All processes are killed just before the next backup is due, and the disks are removed.
 *
 * @param historyGb with it, the cluster also has a history of this size, and a standby
 */
export async function lostSiteDrill(
  { store, variables }: Destination,
  historyGb?: number,
): Promise<void> {
  const rows: Flight[] = JSON.parse(readFileSync(FILE, 'utf8'));
  const flights = rows.map((row, number) => ({ ...row, number }));
  using folder = new TemporaryFolder();
  const { bavail, bsize } = statfsSync(folder.path);
  const neededGb = 3.5 * (historyGb ?? 0);
  if (bavail * bsize < neededGb * 1e9)
    throw new MissingToolchainError(`both sites and the backup need ${neededGb} GB of disk`);
  const key = `${folder.path}/key`;
  await succeeded(varveWith({}, ['backup', 'keygen', key]));
  const backup = (verb: string, cluster: ClusterProcesses, ...more: string[]) => {
    const flags = ['--key-file', key, '--json', '--brokers', addressesOf(cluster).join()];
    return varveWith(variables, ['backup', verb, store.location, ...flags, ...more]);
  };
  await using cleanup = new AsyncDisposableStack();
  const startSite = async () =>
    cleanup.use(await ClusterProcesses.started([1, 2, 3], ...LONG_SESSIONS));
  let standby: ClusterProcesses | undefined;
  const prepare = async (original: ClusterProcesses, client: Client): Promise<void> => {
    if (historyGb === undefined) return;
    await writeHistory(client, historyGb);
    await succeeded(backup('create', original));
    standby = await startSite();
    const follower = backup('restore', standby, '--follow');
    cleanup.use(killedAtEnd(follower));
    const printed = outputOf(follower);
    await until('the standby has the history', () => printed().includes('timeMs'), 6 * WAIT_MS);
  };
  const { acknowledgedMs, lostMs } = await runAndLoseSite(flights, prepare, (cluster) =>
    backup('create', cluster, '--every', `${EVERY_MS}ms`),
  );

  const cluster = standby ?? (await startSite());
  const beganMs = Date.now();
  const { plan }: { plan: Plan } = JSON.parse(
    await succeeded(backup('restore', cluster, ...(standby ? ['--promote'] : []))),
  );
  const restoreMs = Date.now() - beganMs;
  assert.equal(plan.promotion !== undefined, standby !== undefined);
  const kept = plan.topics.find(({ name }) => name === 'flights')!.records;
  await using client = await cluster.connect();
  using _ = startService(cluster);
  await append(client, flights, kept);
  await Promise.all(['tickets', 'bills'].map((topic) => arrivalOf(client, topic, kept)));
  const downMs = Date.now() - lostMs;

  const firstLostMs = acknowledgedMs[kept / APPEND_FLIGHTS] ?? lostMs;
  assert.ok(kept > 0 && firstLostMs >= plan.asOfMs, 'the backup has all up to its moment');
  for (let at = kept + APPEND_FLIGHTS; at < flights.length; at += APPEND_FLIGHTS)
    await append(client, flights, at);
  const repeats = await checkResults(client, flights, plan);
  if (historyGb === undefined) await checkEncrypted(store);
  else await checkHistory(client, historyGb);
  for (const { name } of await Array.fromAsync(store.list('data/'))) await store.remove(name);
  const step = historyGb === undefined ? 'the restore' : `the promotion with ${historyGb} GB`;
  const lost = acknowledgedMs.length * APPEND_FLIGHTS - kept;
  console.log(
    `a lost site: the last ${seconds(lostMs - firstLostMs)} of records are lost (${lost} flights, ${kept} are kept), ${step} takes ${seconds(restoreMs)}, the service runs again after ${seconds(downMs)}, and repeats ${repeats} jobs`,
  );
}

async function checkEncrypted(store: Destination['store']): Promise<void> {
  for (const folder of ['backups/', 'data/', 'packs/'])
    for await (const { name } of store.list(folder))
      assert.doesNotMatch(
        Buffer.from((await store.get(name))!).toString('latin1'),
        /distance|ticketing/,
      );
}

/** Returns what a command has printed so far, and fails once it has ended. */
function outputOf(command: ChildProcess): () => string {
  let printed = '';
  for (const stream of [command.stdout!, command.stderr!])
    stream.on('data', (text) => {
      printed += text;
    });
  return () => {
    assert.equal(command.exitCode, null, printed);
    return printed;
  };
}

async function runAndLoseSite(
  flights: readonly Flight[],
  prepare: (cluster: ClusterProcesses, client: Client) => Promise<void>,
  backUp: (cluster: ClusterProcesses) => ChildProcess,
) {
  await using cluster = await ClusterProcesses.started([1, 2, 3], ...LONG_SESSIONS);
  await using client = await cluster.connect();
  const admin = client.admin();
  await admin.createEventStore('flights');
  for (const name of ['tickets', 'bills']) await admin.createTopic({ name, partitionCount: 3 });
  await admin.createQueue('ticketing', { topics: ['flights'] });
  await prepare(cluster, client);
  using _service = startService(cluster);
  const command = backUp(cluster);
  using _command = killedAtEnd(command);
  const printed = outputOf(command);
  const endMs = (): number => {
    const second = [...printed().matchAll(/"timeMs": ?(\d+),/g)][1];
    return second ? Number(second[1]) + EVERY_MS - 1_000 : Number.POSITIVE_INFINITY;
  };
  const acknowledgedMs: number[] = [];
  for (
    let at = 0;
    Date.now() < endMs() && at < flights.length - APPEND_FLIGHTS;
    at += APPEND_FLIGHTS
  ) {
    const pause = sleep(APPEND_MS);
    await append(client, flights, at);
    acknowledgedMs.push(Date.now());
    await pause;
  }
  return { acknowledgedMs, lostMs: Date.now() };
}

/** Returns how many jobs have run twice. */
async function checkResults(
  client: Client,
  flights: readonly Flight[],
  plan: Plan,
): Promise<number> {
  const admin = client.admin();
  const isDone = async () => {
    const { waiting, running, retrying, obstacles } = await admin.describeQueue('ticketing');
    const { partitions } = await admin.describeGroup('billing');
    return (
      waiting + running + retrying + obstacles.length === 0 &&
      partitions[0]?.offset === flights.length
    );
  };
  await until('the service has done all flights', isDone, WAIT_MS);
  await arrivalOf(client, 'bills', flights.length - 1);
  const read = (topic: string) =>
    Array.fromAsync(
      client.consumer({ ...codecs, topics: [topic], from: 'earliest', until: 'end' }),
      ({ value }) => value!,
    );
  assert.deepEqual(await read('flights'), flights);
  const [bills, tickets] = [await read('bills'), await read('tickets')];
  for (const results of [bills, tickets])
    assert.equal(new Set(results.map(({ number }) => number)).size, flights.length);
  assert.equal(bills.length, flights.length, 'the pipeline bills each flight once');
  const repeats = tickets.length - flights.length;
  const { jobs } = plan.queues.find(({ topic }) => topic === 'flights')!;
  assert.ok(repeats <= jobs, `${repeats} jobs ran twice, and the plan has warned of ${jobs}`);
  return repeats;
}

function append(client: Client, flights: readonly Flight[], from: number): Promise<unknown> {
  const events = flights.slice(from, from + APPEND_FLIGHTS);
  return client.eventStore('flights', codecs).append(`${from}`, events, { expected: 'none' });
}

async function arrivalOf(client: Client, topic: string, number: number): Promise<void> {
  const signal = AbortSignal.timeout(WAIT_MS);
  for await (const { value } of client.replay(topic, { ...codecs, signal }))
    if (value!.number === number) return;
  assert.fail(`flight ${number} does not reach ${topic}`);
}

const addressesOf = ({ nodes }: ClusterProcesses): string[] =>
  Array.from(nodes.values(), ({ address }) => address);

const startService = (cluster: ClusterProcesses): Disposable =>
  killedAtEnd(fork(new URL('service.ts', import.meta.url), addressesOf(cluster)));

const killedAtEnd = (child: ChildProcess): Disposable => ({
  [Symbol.dispose]: () => void child.kill('SIGKILL'),
});

async function succeeded(child: ReturnType<typeof varveWith>): Promise<string> {
  const { code, stdout, stderr } = await finished(child);
  assert.equal(code, 0, stderr);
  return stdout;
}

const seconds = (ms: number): string => `${(ms / 1000).toFixed(1)} s`;

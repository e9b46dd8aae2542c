import { deepStrictEqual, rejects, strictEqual } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../../../src/client/main.ts';
import { until } from '../../support/cluster-processes.ts';
import { valuesOf } from '../../support/every-feature.ts';
import { root } from '../../support/examples.ts';
import type { RunningProgram } from '../running-program.ts';
import type { Language } from './languages.ts';
import { announcementOf, interrupt, linesOf, type Site } from './site.ts';

const PARTITIONS = [0, 1, 2, 3, 4, 5];
/** The flights are sent in parts: one at first, and one during each kill. */
const PARTS = 4;

const keyOf = (line: string): string => line.slice(0, line.indexOf(' '));
const withoutKey = (line: string): string => line.slice(line.indexOf(' ') + 1);
const isCancelled = (line: string): boolean => line.endsWith('cancelled');

/** Lines such as `1452 F17,-5`. The data set has no airports, so the distance is the key. */
function readFlights(): string[] {
  const file = `${root}node_modules/vega-datasets/data/flights-200k.json`;
  const rows: { distance: number; delay: number }[] = JSON.parse(readFileSync(file, 'utf8'));
  return rows.map(
    ({ distance, delay }, row) => `${distance} F${row},${row % 5_000 === 7 ? 'cancelled' : delay}`,
  );
}

function expectInKeyOrder(who: string, got: Iterable<string>, sent: readonly string[]): void {
  const [actual, expected] = [Map.groupBy(got, keyOf), Map.groupBy(sent, keyOf)];
  for (const key of new Set([...expected.keys(), ...actual.keys()]))
    deepStrictEqual({ who, lines: actual.get(key) }, { who, lines: expected.get(key) });
}

/** Waits for so many different lines, for as long as more come. */
async function untilPrinted(program: RunningProgram, count: number): Promise<void> {
  const seen = new Set<string>();
  for (let at = 0; seen.size < count;) {
    await program.until(`more than ${seen.size} of ${count} lines`, () => {
      const before = seen.size;
      while (at < program.lines.length) seen.add(program.lines[at++]!);
      return seen.size > before;
    });
  }
}

/** Gives each partition an aborted and a committed record. Returns the committed lines. */
async function transact(client: Client, topic: string, name: string): Promise<string[]> {
  await using producer = client.producer({
    transactionalId: topic,
    key: 'string',
    value: 'string',
  });
  const recordsOf = (flight: string) =>
    PARTITIONS.map((partition) => ({
      topic,
      partition,
      key: `T${partition}`,
      value: `${flight}.${partition},0`,
    }));
  const aborted = producer.transaction(async (tx) => {
    await Promise.all(recordsOf('aborted').map((record) => tx.send(record)));
    throw new Error('on purpose');
  });
  await rejects(aborted, /on purpose/);
  await producer.transaction(async (tx) => {
    await Promise.all(recordsOf(name).map((record) => tx.send(record)));
  });
  return recordsOf(name).map(({ key, value }) => `${key} ${value}`);
}

/** A sender, a reader, a member and a worker in one language, on a topic of their own. */
async function startRun(
  site: Site,
  language: Language,
  flights: string[],
  stack: AsyncDisposableStack,
) {
  const { client } = site;
  const admin = client.admin();
  const topic = `flights-${language.name}`;
  const queue = `announcers-${language.name}`;
  await admin.createTopic({ name: topic, partitionCount: PARTITIONS.length });
  await transact(client, topic, 'deleted');
  await admin.deleteRecords(
    PARTITIONS.map((partition) => ({ topic, partition, beforeOffset: -1 })),
  );
  await admin.createQueue(queue, { topics: [topic], backoff: { firstMs: 10 } });
  const start = (line: string) => stack.use(site.start(language, line));
  const sender = start(`send ${topic}`);
  const reader = start(`read ${topic}`);
  const member = start(`consume boards-${language.name} ${topic}`);
  const worker = start(`take ${queue}`);
  const partSize = flights.length / PARTS;
  let sent: string[] = [];
  const announcements = () => sent.filter((line) => !isCancelled(line)).map(announcementOf);
  return {
    sendPart(): void {
      const part = flights.splice(0, partSize);
      sender.write(part);
      sent = sent.concat(part);
    },
    isInPart: () => reader.lines.length > sent.length - 0.9 * partSize,
    async endPart(): Promise<void> {
      sent.push(...(await transact(client, topic, `T${sent.length}`)));
      await sender.until('it still runs', () => true);
      await untilPrinted(reader, sent.length);
      await untilPrinted(member, sent.length);
      await untilPrinted(worker, announcements().length);
    },
    async verify(): Promise<void> {
      await sender.stop();
      await worker.until('the queue is empty', async () => {
        const { waiting, running, retrying, obstacles } = await admin.describeQueue(queue);
        return waiting + running + retrying + obstacles.length === 0;
      });
      await Promise.all([reader, member, worker].map(interrupt));
      expectInKeyOrder(`the reader of ${topic}`, reader.lines, sent);
      strictEqual((await valuesOf(client, topic)).length, sent.length, `records in ${topic}`);
      // After a kill, members and workers may get records again.
      expectInKeyOrder(`the member of ${topic}`, new Set(member.lines), sent);
      deepStrictEqual(
        new Set(worker.lines).symmetricDifference(new Set(announcements())),
        new Set(),
      );
      deepStrictEqual(
        new Set(await valuesOf(client, `${queue}.dead-letters`)),
        new Set(sent.filter(isCancelled).map(withoutKey)),
      );
    },
  };
}

export async function moveFlights(site: Site): Promise<void> {
  const { cluster, client, languages } = site;
  await using stack = new AsyncDisposableStack();
  const flights = readFlights();
  const runs = await Promise.all(
    languages.map((each) =>
      startRun(site, each, flights.slice(0, each.name === 'curl' ? 1_000 : 200_000), stack),
    ),
  );
  const seats: string[] = [];
  const book = async (each: Language) => seats.push(...(await linesOf(site, each, 'append')));
  const kill = async (id: number): Promise<void> => {
    await until('records move', () => runs.some((run) => run.isInPart()));
    if (id === 1) {
      // Writes now wait for this replica, so their answers get lost though other nodes have them.
      cluster.signal(id, 'SIGSTOP');
      await sleep(1_000);
      await site.restartNginx();
    }
    await cluster.node(id).kill();
  };
  for (const id of [undefined, 1, 2, 3]) {
    for (const run of runs) run.sendPart();
    await Promise.all([id && kill(id), ...languages.map(book)]);
    await Promise.all(runs.map((run) => run.endPart()));
    if (id) await cluster.bringBack(id, client);
  }
  await Promise.all(runs.map((run) => run.verify()));
  const expected = Array.from({ length: PARTS * languages.length }, (_, at) => `seat ${at + 1}`);
  deepStrictEqual(await valuesOf(client, 'bookings'), expected);
  deepStrictEqual(seats.sort(), expected.sort());
}

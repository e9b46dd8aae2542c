import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import type { Client } from '../../src/client/main.ts';
import { ClusterProcesses, until } from '../support/cluster-processes.ts';
import { effort } from '../support/effort.ts';
import { BrokerProcess, LineOutput, run, TemporaryFolder, varve } from '../support/processes.ts';

const FLIGHTS = effort(200_000, 40_000);
const KILLS = effort(10, 3);
const PARTITIONS = 6;
const SEPARATOR = '\t';

interface Line {
  readonly key: string;
  readonly value: string;
}

const dataset = (name: string): unknown =>
  JSON.parse(readFileSync(`node_modules/vega-datasets/data/${name}`, 'utf8'));

/** The flights, each with its row number, keyed by its distance in steps of 50. */
function flights(): Line[] {
  const rows = dataset('flights-200k.json') as { distance: number }[];
  return rows.slice(0, FLIGHTS).map((row, number) => ({
    key: String(Math.floor(row.distance / 50)),
    value: JSON.stringify({ row: number, ...row }),
  }));
}

/** The features of a week of earthquakes, keyed by the network that reported them. */
function earthquakes(): Line[] {
  const { features } = dataset('earthquakes.json') as {
    features: { properties: { net: string } }[];
  };
  return features.map((feature) => ({
    key: feature.properties.net,
    value: JSON.stringify(feature),
  }));
}

const text = (lines: readonly Line[]): string =>
  lines.map(({ key, value }) => `${key}${SEPARATOR}${value}\n`).join('');

const parseLines = (lines: string): unknown[] =>
  lines
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));

interface Consumed extends Line {
  readonly partition: number;
  readonly offset: number;
}

async function consume(brokers: string, topic: string): Promise<Consumed[]> {
  const { code, stdout, stderr } = await run([
    ...['consume', topic, '--brokers', brokers, '--from', 'earliest', '--until-end'],
    ...['--format', 'json'],
  ]);
  expect(stderr).toBe('');
  expect(code).toBe(0);
  return parseLines(stdout) as Consumed[];
}

/** What `varve produce --json` prints; lines are counted from 1. */
interface Acknowledged {
  readonly line: number;
  readonly partition: number;
  readonly offset: number;
}

/** Everything came out once, byte for byte, in order per key. */
function expectSame(consumed: readonly Consumed[], produced: readonly Line[]): void {
  const byKey = (lines: readonly Line[]): Map<string, string[]> => {
    const values = new Map<string, string[]>();
    for (const { key, value } of lines) {
      const ofKey = values.get(key);
      if (ofKey === undefined) values.set(key, [value]);
      else ofKey.push(value);
    }
    return values;
  };
  expect(consumed).toHaveLength(produced.length);
  const expected = byKey(produced);
  const actual = byKey(
    [...consumed].sort((a, b) => a.partition - b.partition || a.offset - b.offset),
  );
  expect([...actual.keys()].sort()).toEqual([...expected.keys()].sort());
  for (const [key, values] of expected) expect(actual.get(key)).toEqual(values);
}

/**
 * Sends the flights by `varve produce` and calls `disturb` so many times in the middle of it. All
 * of them must be there then, once, in order by key, and each where its acknowledgement said.
 */
async function sendFlights(
  brokers: string,
  disturbances: number,
  disturb: (number: number) => Promise<void>,
): Promise<void> {
  const created = await run([
    ...['topic', 'create', 'flights', '--partitions', String(PARTITIONS), '--brokers', brokers],
  ]);
  expect(created).toMatchObject({ code: 0, stderr: '' });

  const lines = flights();
  expect(lines).toHaveLength(FLIGHTS);
  const producer = varve(
    ...['produce', 'flights', '--brokers', brokers, '--key-separator', SEPARATOR, '--json'],
  );
  const output = new LineOutput(producer.stdout!);
  const errors = new LineOutput(producer.stderr!);
  const ended = once(producer, 'close') as Promise<[code: number | null]>;
  const part = Math.ceil(lines.length / (disturbances + 1));
  for (let number = 0; number < disturbances; number++) {
    // As much as has to go in before the next one, so that the producer is never done too early.
    producer.stdin!.write(text(lines.slice(number * part, (number + 1) * part)));
    await output.reached((number + 0.3) * part);
    // In the middle of things: the producer has requests under way.
    await disturb(number);
  }
  producer.stdin!.end(text(lines.slice(disturbances * part)));
  const [code] = await ended;
  expect(errors.text).toBe('');
  expect(code).toBe(0);
  const acknowledged = parseLines(output.text) as Acknowledged[];
  expect(acknowledged).toHaveLength(lines.length);

  const consumed = await consume(brokers, 'flights');
  expectSame(consumed, lines);
  const at = new Map(consumed.map((each) => [`${each.partition}:${each.offset}`, each.value]));
  for (const { line, partition, offset } of acknowledged) {
    if (at.get(`${partition}:${offset}`) !== lines[line - 1]!.value) {
      expect.fail(`line ${line} was acknowledged at ${partition}:${offset}, and is not there`);
    }
  }
}

const partitionsOf = async (client: Client) =>
  (await client.admin().describeTopics(['flights']))[0]!.partitions;

test(`${FLIGHTS} flights go in once and in order while the broker is killed ${KILLS} times`, async () => {
  using folder = new TemporaryFolder();
  await using broker = new BrokerProcess(`${folder.path}/data`);
  await broker.start();
  await sendFlights(broker.address, KILLS, async () => {
    await broker.kill();
    await broker.start();
  });
});

test(`${FLIGHTS} flights go in once and in order while each of three brokers is killed once`, async () => {
  await using cluster = await ClusterProcesses.started();
  const nodes = [...cluster.nodes.values()];
  const brokers = nodes.map(({ address }) => address).join(',');
  const client = await cluster.connect();
  await sendFlights(brokers, nodes.length, async (number) => {
    await nodes[number]!.kill();
    // The others go on without it, and it catches up later.
    await until('every partition has a leader that is there', async () =>
      (await partitionsOf(client)).every(
        ({ leaderId, isrIds }) => leaderId !== number + 1 && isrIds.length === 2,
      ),
    );
    await nodes[number]!.start();
    await until('all replicas are in sync', async () =>
      (await partitionsOf(client)).every(({ isrIds }) => isrIds.length === 3),
    );
  });
  await client.close();
});

test('the earthquakes of a week survive a kill after their acknowledgement', async () => {
  using folder = new TemporaryFolder();
  await using broker = new BrokerProcess(`${folder.path}/data`);
  await broker.start();
  await run(['topic', 'create', 'earthquakes', '--partitions', '3', '--brokers', broker.address]);
  const lines = earthquakes();
  const produced = await run(
    ['produce', 'earthquakes', '--brokers', broker.address, '--key-separator', SEPARATOR],
    text(lines),
  );
  expect(produced).toMatchObject({ code: 0 });
  await broker.kill();
  await broker.start();
  expectSame(await consume(broker.address, 'earthquakes'), lines);
});

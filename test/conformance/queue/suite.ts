import { deepStrictEqual, ok, strictEqual } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { type Client, headerText, json } from '../../../src/client/main.ts';
import { root } from '../../support/examples.ts';
import type { Suite } from '../check.ts';
import {
  type ClusterWithKafkajs,
  clusterWithKafkajs,
  type Read,
  readByKafkajs,
} from '../kafka/read-by-kafkajs.ts';
import { alwaysFails, errorOf, type Flight, failsOnce, QUEUE, TOPIC } from './flight-jobs.ts';
import { type Journal, Step } from './journal.ts';
import { QueueRun } from './queue-run.ts';

const ROUNDS = 6;
const ATTEMPTS = 5;
const DEAD_LETTERS = `${QUEUE}.dead-letters`;

function readFlights(): Flight[] {
  const file = `${root}node_modules/vega-datasets/data/flights-200k.json`;
  const rows: Omit<Flight, 'number'>[] = JSON.parse(readFileSync(file, 'utf8'));
  return rows.map((row, number) => ({ number, ...row }));
}

async function readDeadLetters(client: Client): Promise<Read<Flight>[]> {
  const consumer = client.consumer({
    topics: [DEAD_LETTERS],
    from: 'earliest',
    until: 'end',
    key: 'string',
    value: json<Flight>(),
  } as const);
  return (await Array.fromAsync(consumer)).map((letter) => ({
    key: letter.key!,
    offset: letter.offset,
    value: letter.value!,
    headers: Object.fromEntries(letter.headers.map(({ key }) => [key, headerText(letter, key)!])),
  }));
}

function checkDeadLetters(letters: readonly Read<Flight>[], flights: readonly Flight[]): void {
  const dead = new Set(letters.map(({ value }) => value.number));
  deepStrictEqual(dead, new Set([...flights.keys()].filter(alwaysFails)));
  strictEqual(dead.size, 2_000);
  for (const { key, value, headers } of letters) {
    const { number } = value;
    deepStrictEqual([key, value], [`${flights[number]!.distance}`, flights[number]]);
    strictEqual(headers['__dlq.errors.topic'], TOPIC);
    ok(Number(headers['__dlq.errors.delivery.count']) >= ATTEMPTS, `flight ${number} died early`);
    const message = headers['__dlq.errors.message']!;
    // Its last attempt may have ended with its worker.
    ok(message.endsWith(errorOf(number)) || message.includes('worker'), message);
  }
}

function checkSteps({ steps }: Journal, flights: readonly Flight[]): void {
  const none = (what: string, test: (steps: readonly Step[], number: number) => boolean): void => {
    const found = [...flights.keys()].filter((number) => test(steps.get(number) ?? [], number));
    ok(found.length === 0, `${found.length} flights ${what}, such as ${found.slice(0, 10)}`);
  };
  none('were not accepted', (own, number) => !alwaysFails(number) && !own.includes(Step.accepted));
  none('have not failed', (own, number) => failsOnce(number) && !own.includes(Step.failed));
  none('began again after their accept was confirmed', (own) => {
    const confirmed = own.indexOf(Step.confirmed);
    return confirmed >= 0 && own.includes(Step.begun, confirmed);
  });
}

/** A flight begins only when the one before it with the same distance is through. */
function checkOrder({ begins, accepted }: Journal, flights: readonly Flight[]): void {
  const previous = new Map<number, number>();
  for (const { number, distance } of flights) {
    const before = previous.get(distance);
    previous.set(distance, number);
    if (before === undefined) continue;
    const through = Math.max(begins.get(before)!.last, accepted.get(before) ?? 0);
    ok(begins.get(number)!.first > through, `flight ${number} has overtaken flight ${before}`);
  }
}

function figuresOf({ steps, accepted }: Journal) {
  const all = [...steps.values()];
  const count = (step: Step): number => all.flat().filter((each) => each === step).length;
  return {
    attempts: count(Step.begun),
    failures: count(Step.failed),
    accepted: accepted.size,
    confirmed: all.filter((own) => own.includes(Step.confirmed)).length,
    repeatedAccepts: count(Step.accepted) - accepted.size,
  };
}

export const queueSuite: Suite<ClusterWithKafkajs> = {
  name: 'queue',
  prepare: clusterWithKafkajs,
  checks: {
    'of 200,000 flights the 2,000 that always fail are dead, no confirmed one returns, and keys stay in order, in spite of kills':
      async (prepared) => {
        const flights = readFlights();
        await using client = await prepared.cluster.connect();
        using run = new QueueRun(prepared.cluster, client, flights);
        const startMs = performance.now();
        await run.run(ROUNDS);
        const seconds = Math.round((performance.now() - startMs) / 1000);
        const letters = await readDeadLetters(client);
        const figures = figuresOf(run.journal);
        const dead = new Set(letters.map(({ value }) => value.number)).size;
        const repeatedDead = letters.length - dead;
        console.log('queue:', JSON.stringify({ ...figures, dead, repeatedDead, seconds }));

        checkSteps(run.journal, flights);
        checkOrder(run.journal, flights);
        checkDeadLetters(letters, flights);
        deepStrictEqual(await readByKafkajs(prepared, DEAD_LETTERS), letters);
        ok(figures.repeatedAccepts > 0, 'no kill has met a job');
        ok(figures.confirmed > figures.accepted / 2, `only ${figures.confirmed} were confirmed`);
      },
  },
};

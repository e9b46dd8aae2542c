import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Errors } from '../../src/base/model/errors.ts';
import { outcomesOf } from '../../src/client/admin/failed-items.ts';
import { clientWorld } from '../support/client-world.ts';
import { effort } from '../support/effort.ts';
import { firstSeed } from '../support/property-seed.ts';

/**
 * A model of what a producer promises about order, outcomes and deadlines. Calls of all kinds meet
 * slow serializers, aborts, a small buffer, lost requests and a partition without a leader.
 */

const TIMEOUT_MS = 8_000;
/** Records share the deadline of their batch, and a batch in flight gets a little more time. */
const SLACK_MS = TIMEOUT_MS / 20 + 50;
const PARTITIONS = 3;

const calls = fc.record({
  kind: fc.constantFrom('plain', 'plain', 'keyless', 'id', 'id', 'schedule'),
  key: fc.constantFrom('a', 'a', 'b', 'c', 'd', 'e'),
  bytes: fc.constantFrom(10, 10, 400, 1_500),
  serializerMs: fc.constantFrom(0, 0, 0, 0, 0, 0, 0, 3, 300),
  abortMs: fc.constantFrom(...Array(8).fill(undefined), 0, 1, 40, 3_000),
  pauseMs: fc.constantFrom(...Array(12).fill(0), 1, 30, 700, 3_000),
});
const produceFaults = fc.constantFrom(
  ...Array(6).fill('answer'),
  'drop before',
  'drop after',
  'store and ignore',
  { delayMs: 900 },
  { error: Errors.NOT_ENOUGH_REPLICAS },
  { storeThenError: Errors.NOT_LEADER_OR_FOLLOWER },
);
const appendFaults = fc.constantFrom(...Array(4).fill('answer'), 'drop before', 'drop after', {
  error: Errors.BROKER_OVERLOADED,
});
const stories = fc.record({
  calls: fc.array(calls, { minLength: 40, maxLength: 120 }),
  produceFaults: fc.array(produceFaults, { maxLength: 30, size: 'max' }),
  appendFaults: fc.array(appendFaults, { maxLength: 30, size: 'max' }),
  bufferBytes: fc.constantFrom(4_096, 4_096, 1_000_000),
  /** The calls before which node 2 dies and returns. */
  outage: fc.option(fc.tuple(fc.nat(40), fc.nat(120))),
  flushAt: fc.nat(60),
});

async function play(story) {
  const { client, cluster, env, wire, run, pass } = await clientWorld({ nodes: 2 });
  await cluster.addTopic('t', PARTITIONS);
  await run(
    outcomesOf(
      client.admin().alterConfigs([{ name: 't', set: { 'deduplication.window.ms': '1h' } }]),
    ),
  );
  await pass(100);
  const [produce, append] = [[...story.produceFaults], [...story.appendFaults]];
  wire.onProduce = () => produce.pop() ?? 'answer';
  wire.onAppend = () => append.pop() ?? 'answer';
  const after = (ms, act) => void env.timers.after(ms, act);
  const value = {
    serialize({ at, bytes, serializerMs }) {
      const encoded = Buffer.from(`${at}`.padEnd(bytes));
      if (serializerMs === 0) return encoded;
      return new Promise((resolve) => after(serializerMs, () => resolve(encoded)));
    },
    deserialize: String,
  };
  const { bufferBytes } = story;
  const limits = { deliveryTimeoutMs: TIMEOUT_MS, requestTimeoutMs: 500, batchBytes: 1_024 };
  const producer = client.producer({ key: 'string', value, bufferBytes, ...limits });
  const made = [];
  const unflushed = [];
  let isDown = false;
  for (const [at, given] of story.calls.entries()) {
    if (at === story.outage?.[0]) await cluster.killNode(2).then(() => (isDown = true));
    if (isDown && at >= story.outage[1]) await cluster.startNode(2).then(() => (isDown = false));
    if (given.pauseMs > 0) await pass(given.pauseMs);
    const { kind, abortMs } = given;
    const call = { ...given, at, sinceMs: env.clock.monotonicMs() };
    const abort = new AbortController();
    const options = abortMs === undefined ? {} : { signal: abort.signal };
    const record = { topic: 't', key: kind === 'keyless' ? null : given.key, value: call };
    const sent =
      kind === 'schedule'
        ? producer.schedule({ ...record, delayMs: 0 }, options)
        : producer.send(kind === 'id' ? { ...record, deduplicationId: `${at}` } : record, options);
    if (abortMs !== undefined) after(abortMs, () => abort.abort({ code: 'ABORTED' }));
    const end = (outcome) =>
      Object.assign(call, outcome, { tookMs: env.clock.monotonicMs() - call.sinceMs });
    sent.then(
      (stored) => end({ code: 'OK', stored }),
      ({ code }) => end({ code }),
    );
    made.push(call);
    if (at !== story.flushAt) continue;
    const earlier = [...made];
    void producer
      .flush()
      .then(() => after(0, () => unflushed.push(...earlier.filter(({ code }) => !code))));
  }
  await run(producer.close());
  if (isDown) await cluster.startNode(2);
  await pass(20_000);
  const logs = [];
  for (let partition = 0; partition < PARTITIONS; partition++)
    logs.push((await cluster.values('t', partition)).map((text) => made[Number(text)]));
  expect(cluster.errors).toEqual([]);
  return { made, logs, unflushed };
}

const isAscending = (some) => some.every((call, n) => n === 0 || some[n - 1].at < call.at);
const sampled = await fc.sample(stories, { seed: firstSeed, numRuns: effort(400, 20) });

test.for([...sampled.keys()])('a producer keeps its promises in story %i', async (index) => {
  const { made, logs, unflushed } = await play(sampled[index]);
  expect(unflushed, 'calls that `flush` did not wait for').toEqual([]);
  for (const call of made) {
    const { code, kind, stored, tookMs, abortMs = Number.POSITIVE_INFINITY } = call;
    const shown = JSON.stringify(call);
    const copies = logs.flat().filter((each) => each === call).length;
    const allowed = { OK: [1], ABORTED: [0, 1], OUTCOME_UNKNOWN: [0, 1] }[code] ?? [0];
    expect(allowed, `copies of ${shown}`).toContain(copies);
    if (code === 'OK' && kind !== 'schedule')
      expect(logs[stored.partition][stored.offset], shown).toBe(call);
    expect(tookMs, shown).toBeLessThan(Math.min(TIMEOUT_MS + SLACK_MS, abortMs + 50));
    if (allowed.length === 1 && code !== 'OK')
      expect(tookMs, `${shown} was given up early`).toBeGreaterThan(TIMEOUT_MS - SLACK_MS);
  }
  for (const log of logs) {
    const sent = log.filter(({ kind, code }) => kind !== 'schedule' && code !== 'OUTCOME_UNKNOWN');
    expect(isAscending(sent.filter(({ kind }) => kind !== 'id')), 'plain records').toBe(true);
    const keyed = sent.filter(({ kind }) => kind !== 'keyless');
    for (const [key, ofKey] of Map.groupBy(keyed, ({ key }) => key))
      expect(isAscending(ofKey), `the records of key ${key}`).toBe(true);
  }
});

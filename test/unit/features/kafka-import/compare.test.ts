import { expect, test } from 'vitest';
import { BatchBuilder } from '../../../../src/core/records/batch-builder.ts';
import { BatchView } from '../../../../src/core/records/batch-view.ts';
import { buildTransactionMarker } from '../../../../src/core/records/control-batch.ts';
import { Comparison } from '../../../../src/features/kafka-import/compare.ts';
import { convert } from '../../../../src/features/kafka-import/convert.ts';
import { SimulatedRandom } from '../../../simulation/env/simulated-random.ts';
import { effort } from '../../../support/effort.ts';
import { keyedBatch, makeBatch, recordsIn } from '../../core/log/log-world.ts';

function at(offset, bytes) {
  const batch = new BatchView(bytes, 0);
  batch.assignOffset(offset, 0);
  return batch;
}

const batchesOf = (records) =>
  records.map(({ offset, key, value }) => at(offset, keyedBatch([[key, value]])));

/** `0a=1 3a`: offset, key and value. Without a value it is a tombstone. */
const parse = (text) =>
  [...text.matchAll(/(\d+)(\w)(?:=(\w))?/g)].map(([, offset, key, value = null]) => ({
    offset: Number(offset),
    key,
    value,
  }));

/** The first difference that two rounds find. */
function verify(
  kafka,
  varve,
  { tombstonesFrom = 0, isCompacted = true, maxDoubts, start = 0 } = {},
) {
  const comparison = new Comparison(maxDoubts);
  comparison.beginRound(0);
  do {
    const found = comparison.compare({
      from: 0,
      to: 1_000,
      kafka: { batches: batchesOf(kafka), aborted: [] },
      varve: batchesOf(varve),
      tombstonesFrom,
      isCompacted,
    });
    if (found) return found.offset;
  } while (comparison.nextShare());
  expect(comparison.unexplained(start)).toBeUndefined();
  comparison.beginRound(1_000);
  return comparison.unexplained(start)?.offset;
}

test.each([
  ['a record that the copy lacks', '0a=1 1a=2', '1a=2', { isCompacted: false }, 0],
  ['a record too many', '1a=2', '0a=1 1a=2', { isCompacted: false }, 0],
  ['another key', '0a=1', '0b=1', {}, 0],
  ['a tombstone for a value', '0a=1', '0a', {}, 0],
  ['a key that lives on', '1b=1', '0a=1 1b=1', {}, 0],
  ['a key that is lost', '0a=1 1b=1', '1b=1', {}, 0],
  ['a lost tombstone', '0a=1 1a 2b=1', '0a=1 2b=1', {}, 1],
  ['an older value', '0a=1 1a=2', '1a=2', {}, undefined],
  ['a tombstone that Varve has removed', '0a=1 1a 2b=1', '2b=1', { tombstonesFrom: 2 }, undefined],
  ['a tombstone that Kafka has removed', '2b=1', '0a=1 1a 2b=1', {}, undefined],
  ['a record that retention has taken since', '1b=1', '0a=1 1b=1', { start: 1 }, undefined],
])('%s: %s beside %s', (_, kafka, varve, options, offset) => {
  expect(verify(parse(kafka), parse(varve), options)).toBe(offset);
});

test('a header counts', () => {
  const withHeader = (value) => {
    const builder = new BatchBuilder({ compression: 0 });
    builder.append({ key: null, value: null, timestampMs: 1, headers: [{ key: 'h', value }] });
    return [at(0, builder.build().slice())];
  };
  const stretch = { from: 0, to: 1, tombstonesFrom: 0, isCompacted: false };
  const kafka = { batches: withHeader(null), aborted: [] };
  expect(
    new Comparison().compare({ ...stretch, kafka, varve: withHeader(new Uint8Array(0)) }),
  ).toMatchObject({ offset: 0 });
});

test('any two compactions of a log pass, and no lost or revived key does, also in little memory', () => {
  for (let seed = 1; seed <= effort(1_000); seed++) {
    const random = new SimulatedRandom(seed);
    const log = Array.from({ length: 60 }, (_, offset) => ({
      offset,
      key: `k${random.below(20)}`,
      value: random.chance(0.2) ? null : `${offset}`,
    }));
    const compacted = (to, tombstonesFrom) =>
      log.filter(({ offset, key, value }) => {
        const isNewest = !log.slice(offset + 1, to).some((later) => later.key === key);
        return isNewest && (value !== null || offset >= tombstonesFrom);
      });
    const [ofKafka, ofVarve] = [random.below(60), random.below(60)];
    const options = { tombstonesFrom: random.below(ofVarve + 1), maxDoubts: random.between(1, 30) };
    const kafka = compacted(ofKafka, random.below(ofKafka + 1));
    const varve = compacted(ofVarve, options.tombstonesFrom);
    expect(verify(kafka, varve, options), `seed ${seed}`).toBeUndefined();
    const last = random.pick(
      [...new Map(log.map((each) => [each.key, each])).values()].filter(({ value }) => value),
    );
    const without = (records) => records.filter(({ key }) => key !== last.key);
    expect(verify(kafka, without(varve), options), `seed ${seed}`).toBe(last.offset);
    expect(verify(without(kafka), varve, options), `seed ${seed}`).toBe(last.offset);
  }
});

test('of interleaved transactions exactly the committed records arrive, however they are fetched', () => {
  for (let seed = 1; seed <= effort(500); seed++) {
    const random = new SimulatedRandom(seed);
    const [log, aborts, committed, open] = [[], [], [], new Map()];
    const end = (producerId, type) => {
      const offset = log.at(-1).nextOffset;
      log.push(
        at(
          offset,
          buildTransactionMarker({
            type,
            producerId,
            producerEpoch: 0,
            coordinatorEpoch: 0,
            timestampMs: 1,
          }),
        ),
      );
      const batches = open.get(producerId);
      if (type === 'commit') committed.push(...batches);
      else aborts.push({ producerId, firstOffset: batches[0].baseOffset, lastOffset: offset });
      open.delete(producerId);
    };
    for (let tag = 0; tag < 40; tag++) {
      const id = random.below(3);
      if (open.has(id) && random.chance(0.4)) end(id, random.pick(['commit', 'abort']));
      const isTransactional = random.chance(0.8);
      const producer = { id: isTransactional ? id : 9, epoch: 0, baseSequence: 0 };
      // Compaction leaves gaps.
      const offset = (log.at(-1)?.nextOffset ?? 0) + random.pick([0, 0, 5]);
      log.push(
        at(offset, makeBatch({ count: random.between(1, 3), tag, producer, isTransactional })),
      );
      if (isTransactional) open.set(id, [...(open.get(id) ?? []), log.at(-1)]);
      else committed.push(log.at(-1));
    }
    for (const id of [...open.keys()]) end(id, random.pick(['commit', 'abort']));
    const expected = recordsIn(
      committed.sort((a, b) => a.baseOffset - b.baseOffset).map(({ bytes }) => bytes),
    );
    const fetches = function* () {
      for (let first = 0, count = 0; first < log.length; first += count) {
        count = random.between(1, 15);
        const batches = log
          .slice(first, first + count)
          .map(({ bytes }) => new BatchView(bytes.slice(), 0));
        const [from, to] = [log[first - 1]?.nextOffset ?? 0, batches.at(-1).nextOffset];
        yield {
          from,
          to,
          batches,
          aborted: aborts.filter((each) => each.lastOffset >= from && each.firstOffset < to + 9),
        };
      }
    };
    const copy = [...fetches()]
      .flatMap((fetched) => convert(fetched, fetched.from))
      .map(({ bytes }) => new BatchView(bytes, 0));
    expect(copy.map(({ baseOffset }) => baseOffset)).toEqual([
      0,
      ...copy.slice(0, -1).map(({ nextOffset }) => nextOffset),
    ]);
    expect(copy.filter((batch) => batch.hasProducer || !batch.isCrcValid())).toEqual([]);
    expect(
      recordsIn(copy.filter(({ isControl }) => !isControl).map(({ bytes }) => bytes)),
      `seed ${seed}`,
    ).toEqual(expected);
    for (const { from, to, ...kafka } of fetches()) {
      const varve = copy.filter(
        ({ baseOffset, nextOffset }) => nextOffset > from && baseOffset < to,
      );
      expect(
        new Comparison().compare({ from, to, kafka, varve, tombstonesFrom: 0, isCompacted: false }),
        `seed ${seed}`,
      ).toBeUndefined();
    }
  }
});

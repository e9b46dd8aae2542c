import { partitionForKey } from '../../base/codec/murmur2.ts';
import { forEachLimited } from '../../base/env/concurrency.ts';
import type { KeyRecord } from '../../base/rpc/generated/varve/v1/key.ts';
import type { FindOptions } from '../api/keys.ts';
import type { ConsumerRecord } from '../api/records.ts';
import type { Serialization } from '../api/serialization.ts';
import type { Deadline } from '../deadline.ts';
import { argumentError, VarveError } from '../errors.ts';
import { handedHeaders } from '../handed-bytes.ts';
import { abortable } from '../is-promise.ts';
import { wholeNumber } from '../options.ts';
import type { Key } from './key-codec.ts';
import type { KeyedTopic, OpenTopic } from './keyed-topic.ts';

export const findNames = {
  key: true,
  value: true,
  limit: true,
  order: true,
  partition: true,
  after: true,
  before: true,
  signal: true,
  timeoutMs: true,
} as const;

const MAX_LIMIT = 10_000;
const PARTITIONS_AT_A_TIME = 16;

type Found = KeyRecord & { readonly partition: number };

/** The records of a key in all partitions, merged by time. */
export function findByKey(
  topic: KeyedTopic,
  given: unknown,
  options: FindOptions<Serialization, Serialization>,
): Promise<ConsumerRecord<unknown, unknown>[]> {
  const { client, codec, name } = topic;
  return client.run('read', `a search of ${name}`, options, async (deadline) => {
    const search = searchOf(options);
    const key = codec.key(given);
    // Asking for the topic costs more than most searches, so that is done only if a leader contradicts
    // the guess. A search of one partition may ask none.
    const guess = search.partition === undefined ? topic.guess() : undefined;
    const guessed = guess && (await findInAll(topic, key, search, deadline, guess).catch(() => {}));
    const best = guessed ?? (await findInAll(topic, key, search, deadline));
    const decoded = (part: unknown) => abortable(part, options.signal);
    const records = [];
    for (const record of best) {
      const { partition, offset, timestampMs } = record;
      const value = await decoded(codec.valueOf(record, partition));
      const headers = handedHeaders(record.headers);
      records.push({
        topic: name,
        partition,
        offset,
        timestampMs,
        key: await decoded(codec.decodeKey(key.bytes)),
        value,
        headers,
      });
    }
    return records;
  });
}

interface Search {
  readonly limit: number;
  readonly backwards: boolean;
  readonly partition: number | undefined;
  readonly after: number | undefined;
  readonly before: number | undefined;
}

function searchOf(options: FindOptions<Serialization, Serialization>): Search {
  const { limit = 100, order = 'newest', partition, after, before } = options;
  if (order !== 'newest' && order !== 'oldest')
    throw argumentError(`\`order\` must be 'newest' or 'oldest', not ${JSON.stringify(order)}`);
  if (partition === undefined && (after ?? before) !== undefined)
    throw argumentError('`after` and `before` are offsets, so they need `partition`');
  if (after !== undefined) wholeNumber('after', after, { min: 0 });
  if (before !== undefined) wholeNumber('before', before, { min: 0 });
  return {
    limit: wholeNumber('limit', limit, { min: 1, max: MAX_LIMIT }),
    backwards: order === 'newest',
    partition,
    after,
    before,
  };
}

async function findInAll(
  topic: KeyedTopic,
  key: Key,
  search: Search,
  deadline: Deadline,
  guess?: OpenTopic,
): Promise<Found[]> {
  const { limit, backwards, partition: only } = search;
  const { kind, partitionCount } = guess ?? (await topic.open(deadline));
  // In an ordinary topic each producer may have chosen another partition.
  const partitions =
    kind === 'lookup'
      ? Array.from({ length: partitionCount }, (_, at) => at)
      : [partitionForKey(key.bytes, partitionCount)];
  if (only !== undefined)
    wholeNumber(`the partition of ${topic.name}`, only, { min: 0, max: partitionCount - 1 });
  const chosen = partitions.filter((partition) => partition === (only ?? partition));
  let best: Found[] = [];
  await forEachLimited(chosen, PARTITIONS_AT_A_TIME, async (partition) => {
    const found: Found[] = [];
    let { after, before } = search;
    for (let more = true; more && found.length < limit;) {
      const query = { partition, backwards, after, before, limit: limit - found.length };
      const page = await topic.read(key, query, deadline, guess);
      if (guess?.kind === 'lookup' && page.partitionCount !== partitionCount)
        throw new VarveError('INCONSISTENT_TOPIC_ID', `${topic.name} may have more partitions`);
      for (const record of page.records) found.push({ ...record, partition });
      if (backwards) before = found.at(-1)?.offset;
      else after = found.at(-1)?.offset;
      ({ more } = page);
    }
    if (found.length > 0) best = merged(best, found, backwards).slice(0, limit);
  });
  return best;
}

/** Merges by time. Each partition keeps its order, although its producers' clocks may disagree. */
function merged(a: readonly Found[], b: readonly Found[], backwards: boolean): Found[] {
  const all: Found[] = [];
  let [inA, inB] = [0, 0];
  while (inA < a.length && inB < b.length) {
    const isNewer = a[inA]!.timestampMs >= b[inB]!.timestampMs;
    all.push(isNewer === backwards ? a[inA++]! : b[inB++]!);
  }
  return [...all, ...a.slice(inA), ...b.slice(inB)];
}

import { partitionForKey } from '../../base/codec/murmur2.ts';
import { forEachLimited } from '../../base/env/concurrency.ts';
import type { KeyRecord } from '../../base/rpc/generated/varve/v1/key.ts';
import type { FindOptions } from '../api/keys.ts';
import type { ConsumerRecord } from '../api/records.ts';
import type { Serialization } from '../api/serialization.ts';
import type { Deadline } from '../deadline.ts';
import { argumentError } from '../errors.ts';
import { handedHeaders } from '../handed-bytes.ts';
import { abortable } from '../is-promise.ts';
import { wholeNumber } from '../options.ts';
import type { Key } from './key-codec.ts';
import type { KeyedTopic } from './keyed-topic.ts';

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
    const { kind, partitionCount } = await topic.open(deadline);
    // In an ordinary topic each producer may have chosen another partition.
    const partitions =
      kind === 'lookup'
        ? Array.from({ length: partitionCount }, (_, at) => at)
        : [partitionForKey(key.bytes, partitionCount)];
    const { partition: only } = options;
    if (only !== undefined)
      wholeNumber(`the partition of ${name}`, only, { min: 0, max: partitionCount - 1 });
    const chosen = partitions.filter((partition) => partition === (only ?? partition));
    let best: Found[] = [];
    await forEachLimited(chosen, PARTITIONS_AT_A_TIME, async (partition) => {
      const found = await findIn(topic, key, { ...search, partition }, deadline);
      best = merged(best, found, search.backwards).slice(0, search.limit);
    });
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
    after,
    before,
  };
}

async function findIn(
  topic: KeyedTopic,
  key: Key,
  search: Search & { readonly partition: number },
  deadline: Deadline,
): Promise<Found[]> {
  const { partition, limit, backwards } = search;
  const found: Found[] = [];
  for (let more = true; more && found.length < limit;) {
    const last = found.at(-1)?.offset;
    const rest = last === undefined ? {} : backwards ? { before: last } : { after: last };
    const page = await topic.read(
      key,
      { ...search, ...rest, limit: limit - found.length },
      deadline,
    );
    found.push(...page.records.map((record) => ({ ...record, partition })));
    ({ more } = page);
  }
  return found;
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

import { MAX_FILE_BYTES, mistake, parseYaml, type Value } from '../../base/config/yaml-value.ts';
import { ApiError } from '../../base/model/errors.ts';
import { aclsOf, type Grant } from '../../base/model/grants.ts';
import { canonicalAddress } from '../../base/model/hosts.ts';
import type { Refusal } from '../../base/model/refusal.ts';
import { COMPRESSION_ACTIVE } from '../../base/model/topic-compression.ts';
import { keyedKind } from '../../base/model/topic-kinds.ts';
import { byteUnits, parseQuantity, timeUnits } from '../../base/model/units.ts';
import type { Quota } from '../../client/api/admin-access.ts';
import { VarveError } from '../../client/errors.ts';
import { checkAcl } from '../../core/controller/access/acls.ts';
import { checkEntity } from '../../core/controller/access/quotas.ts';
import { READ_ONLY_MARK } from '../../core/controller/topics/compressed-topics.ts';
import { checkDeduplication } from '../../core/controller/topics/deduplicated-topics.ts';
import { checkKeyedConfigs } from '../../core/controller/topics/keyed-topics.ts';
import { checkTopicName } from '../../core/controller/topics/topic-name.ts';
import { hasReservedPrefix } from '../../core/metadata/image.ts';
import {
  checkQueueName,
  checkTopicCount,
} from '../../features/queues/controller/queue-settings.ts';
import {
  type Configs,
  configRules,
  type Declarations,
  type DeclaredQueue,
  type DeclaredTopic,
  isCopyState,
  type Located,
  quotaName,
  resolveQueue,
  type TopicType,
  withKeyIndex,
} from './resources.ts';

/** As many as a cluster holds. */
const MAX_ACLS = 200_000;

const text = (value: Value): string => value.text();
const texts = (value: Value): string[] => value.texts();
const flag = (value: Value): boolean => value.flag();
const duration = (value: Value): number => value.number(0, timeUnits);
const count = (value: Value): number =>
  value.number(1) < 2 ** 31
    ? value.number(1)
    : value.fail(`${value.name} must be below ${2 ** 31}`);

function demand(value: Value, refusal: Refusal | null): void {
  if (refusal !== null) value.fail(refusal.detail);
}

/** Adds the line to the error of a check that the client or the controller has. */
function atLine<T>(value: Value, check: () => T): T {
  try {
    return check();
  } catch (error) {
    if (error instanceof ApiError || VarveError.is(error)) value.fail(error.message);
    throw error;
  }
}

/** Stops reading at the size limit. */
export async function readDeclarations(
  path: string,
  source: AsyncIterable<Uint8Array>,
): Promise<Declarations> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of source) {
    chunks.push(chunk);
    bytes += chunk.length;
    if (bytes > MAX_FILE_BYTES) break;
  }
  return parseDeclarations(path, Buffer.concat(chunks));
}

/**
 * Makes all checks that need no cluster.
 *
 * @throws Error INVALID_ARGUMENT, with the line
 */
export function parseDeclarations(path: string, bytes: Uint8Array): Declarations {
  const root = parseYaml(path, bytes);
  // More likely a failed step of a pipeline than a wish.
  if (root.content === null) root.fail('the file is empty');
  const topicsOf = (type: TopicType) => (value: Value) =>
    value.entries().map((each) => topicOf(each, type));
  const file = root.fields({
    prefixes: (value) =>
      value.texts().map((each) => (isPrefix(each) ? each : value.fail(PREFIX_RULE))),
    topics: topicsOf('topic'),
    stores: topicsOf('store'),
    tables: topicsOf('table'),
    queues: (value) => value.entries().map(queueOf),
    acls: aclsIn,
    quotas: (value) => value.items().map((each) => ({ at: each.at, quota: quotaOf(each) })),
  });
  const { prefixes = [], queues = [], acls, quotas } = file;
  const topics = [file.topics, file.stores, file.tables].flatMap((each) => each ?? []);
  checkUnique(
    topics,
    ({ name }) => `the name ${name.replaceAll('_', '.')} ("." and "_" count as the same)`,
  );
  checkUnique(quotas ?? [], ({ quota }) => `the quota of ${quotaName(quota)}`);
  return { at: root.at, prefixes, topics, queues, acls, quotas };
}

export const isPrefix = (prefix: string): boolean => /^[^*]+$/.test(prefix);
export const PREFIX_RULE = 'a prefix is the beginning of names, such as "shop.", without a *';

function checkUnique<T extends Located>(items: readonly T[], keyOf: (item: T) => string): void {
  for (const [key, [first, second]] of Map.groupBy(items, keyOf))
    if (second !== undefined) throw mistake(second.at, `${key} is also declared at ${first!.at}`);
}

function topicName(value: Value, name: string): string {
  demand(value, checkTopicName(name));
  return hasReservedPrefix(name)
    ? value.fail(`${name} begins with __, which is for internal topics`)
    : name;
}

function topicOf(value: Value, type: TopicType): DeclaredTopic {
  const fields = value.fields({
    partitionCount: count,
    replicationFactor: count,
    configs: (each): Configs =>
      new Map(each.entries().map((entry) => [entry.name, configOf(entry, type)])),
    snapshots: (each) => (type === 'store' ? each.flag() : each.fail('only a store has snapshots')),
  });
  demand(value, checkDeduplication(value.name, withKeyIndex(type, fields.configs ?? new Map())));
  return { at: value.at, name: topicName(value, value.name), type, configs: new Map(), ...fields };
}

function configOf(entry: Value, type: TopicType): string {
  const key = entry.name;
  demand(entry, configRules.checkKey(key));
  const value = configRules.normalizeOne(key, entry.texts().join(','));
  if (typeof value !== 'string') entry.fail(value.detail);
  if (key === 'key.index' && (type !== 'topic' || keyedKind(value) !== undefined))
    entry.fail('the sections stores and tables set key.index; list the topic there, without it');
  if (key === COMPRESSION_ACTIVE) demand(entry, READ_ONLY_MARK);
  if (isCopyState(key, value)) entry.fail(`"varve events copy" sets ${key}=${value}; leave it out`);
  demand(entry, checkKeyedConfigs(withKeyIndex(type, new Map()), new Map([[key, value]])));
  return value;
}

function rateOf(value: Value) {
  const { jobs = value.fail('a rate needs jobs'), ...rest } = value.fields({
    jobs: count,
    perMs: duration,
    burst: count,
  });
  return { jobs, ...rest };
}

function queueOf(value: Value): DeclaredQueue {
  const { name, at } = value;
  const { perKey, ...fields } = value.fields({
    topics: (each) => each.texts().map((topic) => topicName(each, topic)),
    from: (each) => each.oneOf('earliest', 'latest'),
    order: (each) => each.oneOf('key', 'none'),
    filter: (each) => each.fields({ key: texts, headers: (headers) => headers.record(texts) }),
    attempts: count,
    backoff: (each) => each.fields({ firstMs: duration, maxMs: duration }),
    deadLetters: (each) =>
      /^(true|false|yes|no|on|off)$/i.test(each.plain ?? '')
        ? each.fail(
            'deadLetters is the name of a topic, and cannot be turned off; leave it out, or put the name in quotes',
          )
        : topicName(each, each.text()),
    lockMs: duration,
    holdRetention: flag,
    rate: rateOf,
    concurrency: count,
    // Like a topic, it may have an empty entry. But `null` says that there is none.
    perKey: (each) =>
      each.content === null && each.plain
        ? undefined
        : each.fields({ concurrency: count, rate: rateOf }),
    priorities: (each) => each.record((priority) => priority.number(0)),
  });
  const spec = { topics: [], ...fields, ...(perKey && { perKey }) };
  atLine(value, () => {
    checkQueueName(name);
    checkTopicCount(name, spec.topics);
    resolveQueue(name, spec);
  });
  return { at, name, spec };
}

function aclsIn(list: Value): NonNullable<Declarations['acls']> {
  let total = 0;
  return list.items().flatMap((value) => {
    const grant = value.fields({
      user: text,
      producer: texts,
      consumer: texts,
      admin: flag,
      operation: texts,
      topic: texts,
      group: texts,
      transactionalId: texts,
      cluster: flag,
      host: texts,
      deny: flag,
    });
    // The lists multiply, so their product is checked before it is built.
    const { host, operation, ...rest } = grant;
    const names = Object.values(rest).filter(Array.isArray).flat().length || 1;
    if (total + names * (host?.length ?? 1) * (operation?.length ?? 1) > MAX_ACLS)
      value.fail(`a file has at most ${MAX_ACLS} ACLs; use prefixes`);
    const acls = atLine(value, () => aclsOf(grant as Grant));
    total += acls.length;
    for (const acl of acls) demand(value, checkAcl(acl));
    return acls.map((acl) => ({ at: value.at, acl }));
  });
}

function quotaOf(value: Value): Quota {
  const name = (each: Value, given = each.text()): string =>
    given || each.fail("give a name, or '*' for the default");
  const rate = (each: Value): number => {
    const size = each.name.endsWith('ByteRate') ? parseQuantity(each.text(), byteUnits) : undefined;
    const given = size ?? Number(each.text());
    return given > 0 && Number.isFinite(given)
      ? given
      : each.fail(
          `${each.name} must be a number above 0; a rate of bytes may have a unit, as in 10MiB`,
        );
  };
  const quota = value.fields({
    user: (each) => name(each, each.text().replace(/^User:/, '')),
    clientId: (each) => name(each),
    ip: (each) => canonicalAddress(name(each)) ?? name(each),
    producerByteRate: rate,
    consumerByteRate: rate,
    controllerMutationRate: rate,
    connectionCreationRate: rate,
  });
  const { user, clientId, ip, ...rates } = quota;
  demand(value, checkEntity({ user, clientId, ip: ip === '*' ? '' : ip }));
  const keys = Object.keys(rates);
  if (keys.length === 0) value.fail('a quota needs a rate, such as producerByteRate');
  if (keys.some((key) => (key === 'connectionCreationRate') !== (ip !== undefined)))
    value.fail('connectionCreationRate is for an ip, and the other rates for a user or clientId');
  return quota;
}

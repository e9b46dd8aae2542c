import { readSetting } from '../../base/config/setting.ts';
import { closesStore } from '../../base/model/cutover.ts';
import { DEDUPLICATION_WINDOW } from '../../base/model/deduplication.ts';
import { partitionName, type TopicPartition } from '../../base/model/ids.ts';
import { BRIEFLY, orNothing } from '../../client/admin/briefly.ts';
import { describesAll } from '../../client/admin/describes-all.ts';
import { measureLogs } from '../../client/admin/measure-logs.ts';
import { listPartitions } from '../../client/admin/partitions.ts';
import type { Admin } from '../../client/api/admin.ts';
import type { ConfigEntry } from '../../client/api/admin-configs.ts';
import type { TopicDescription } from '../../client/api/admin-topics.ts';
import { errorText } from '../../client/error-text.ts';
import { VarveError } from '../../client/errors.ts';
import { topicLogDefaultSettings, topicLogSettings } from '../../core/log/topic-config.ts';
import { COORDINATOR_TOPICS, usersFirst } from '../../core/metadata/image.ts';
import { lossOfInternalTopic } from '../../core/metadata/internal-topics.ts';
import { impactsOfCompression } from './compression-impact.ts';
import {
  type Impact,
  impactOfLoss,
  impactsOfDeletingQueue,
  impactsOfDeletingStore,
  impactsOfMoves,
  impactsOfPurge,
  impactsOfReplacing,
  impactsOfSettings,
  type LogSize,
  promisesOf,
  type Settings,
  WATCHED_KEYS,
  weakeningOf,
} from './impact.ts';
import { impactOfDeletingDeadLetters } from './queue-impact.ts';
import { unfinishedReaderImpacts } from './reader-impact.ts';
import { impactsOfTiering, impactsOfUntiering } from './tier-impact.ts';

// Asks the cluster for the facts that `impact.ts` needs. A failure becomes a warning: it must not
// stop a change in an incident.

const TOPICS_AT_A_TIME = 200;
const RETENTION_KEYS = ['cleanup.policy', 'retention.ms', 'retention.bytes', DEDUPLICATION_WINDOW];

export interface Asking {
  readonly admin: Admin;
  readonly nowMs: number;
  readonly signal?: AbortSignal;
}

export interface Wanted {
  readonly set?: Readonly<Record<string, string>> | undefined;
  readonly unset?: readonly string[] | undefined;
}

/** The keys of the watched settings of topics, by the keys of their defaults. */
const TOPIC_KEYS: ReadonlyMap<string, string> = new Map(
  Object.entries(topicLogDefaultSettings)
    .map(([name, { key }]) => [key, Reflect.get(topicLogSettings, name).key] as const)
    .filter(([, key]) => WATCHED_KEYS.includes(key)),
);

export const topicSettingImpacts = async (
  asking: Asking,
  topic: string,
  wanted: Wanted,
): Promise<Impact[]> => [
  ...impactsOfCompression(topic, wanted.set ?? {}),
  ...(await tierImpacts(asking, topic, wanted)),
  ...(await watchedImpacts(asking, topic, wanted)),
];

/** The impacts of changing `remote.storage.enable`, in a topic that exists. */
export const tierImpacts = (asking: Asking, topic: string, wanted: Wanted): Promise<Impact[]> =>
  orWarning(async () => {
    const { isTiered, retentionMs, retentionBytes } = topicLogSettings;
    if (!keysOf(wanted).includes(isTiered.key)) return [];
    const status = await asking.admin.describeTiers({ ...limitsOf(asking), topics: [topic] });
    if (!readSetting(isTiered, wanted.set?.[isTiered.key] ?? 'false'))
      return impactsOfUntiering(topic, status);
    const { entries } = (await settingsOf(asking, [topic], RETENTION_KEYS))[0]!;
    const ifInherited = (key: string, limit: number): number | undefined => {
      const staysOwn =
        !wanted.unset?.includes(key) &&
        !entries.some(({ name, source }) => name === key && source !== 'topic');
      const isChosen = staysOwn || wanted.set?.[key] !== undefined;
      return isChosen || !Number.isFinite(limit) ? undefined : limit;
    };
    const { keptMs, keptBytes } = promisesOf(changed(entries, wanted, 'topic').after);
    return impactsOfTiering(
      topic,
      status,
      ifInherited(retentionMs.key, keptMs),
      ifInherited(retentionBytes.key, keptBytes),
    );
  });

const watchedImpacts = (asking: Asking, topic: string, wanted: Wanted): Promise<Impact[]> =>
  orWarning(async () => {
    if (!keysOf(wanted).some((key) => WATCHED_KEYS.includes(key))) return [];
    const { error, entries } = (await settingsOf(asking, [topic]))[0]!;
    if (error !== undefined) throw error;
    return impactsOfSettings([{ name: topic, ...changed(entries, wanted, 'topic') }]);
  });

/** A default that has a fallback is not the built-in one, but that of the topic's kind. */
const followsCluster = ({ source, fallback }: ConfigEntry): boolean =>
  source === 'default' ? fallback === undefined : source !== 'topic';

/** The settings of one broker neither delete nor weaken anything. */
export const brokerSettingImpacts = (
  asking: Asking,
  wanted: Wanted & { readonly nodeId?: number | undefined },
): Promise<Impact[]> =>
  orWarning(async () => {
    const keys = keysOf(wanted);
    if (wanted.nodeId !== undefined) return [];
    if (!keys.some((key) => TOPIC_KEYS.has(key))) return [];
    const { admin } = asking;
    const { entries } = await admin.describeBrokerConfigs(limitsOf(asking));
    const named = entries.filter(({ name }) => keys.includes(name));
    const { before, after } = changed(named, wanted, 'cluster');
    const defaults = { before: byTopicKeys(before), after: byTopicKeys(after) };
    const listed = await admin.listTopics(limitsOf(asking));
    const names = listed.map(({ name }) => name).sort(usersFirst);
    const described = await settingsOf(asking, names);
    const topics = described
      .filter(({ error }) => error === undefined)
      .map(({ name, entries }) => {
        const inherited = entries.filter(
          (each) => followsCluster(each) && defaults.after.has(each.name),
        );
        const set = Object.fromEntries(
          inherited.map((each) => [each.name, defaults.after.get(each.name)!]),
        );
        return { name, ...changed(entries, { set }, 'topic') };
      });
    const found = impactsOfSettings([...topics, { name: 'new topics', ...defaults }]);
    const isPartial =
      found.length > 0 &&
      (topics.length < names.length || !(await describesAll(admin, 'topic', limitsOf(asking))));
    const rest = {
      text: 'this leaves out the topics whose settings you may not see',
      deletes: true,
    };
    return [...found, ...(isPartial ? [rest] : [])];
  });

/** @param planned the response of `reassignPartitions` with `validateOnly` */
export const moveImpacts = (
  asking: Asking,
  planned: readonly (TopicPartition & { readonly replicaIds: readonly number[] })[],
): Promise<Impact[]> =>
  orWarning(async () => {
    if (planned.length === 0) return [];
    const { brokers, fencedBrokers } = await asking.admin.describeCluster(limitsOf(asking));
    const racks = new Map([...brokers, ...fencedBrokers].map(({ nodeId, rack }) => [nodeId, rack]));
    const rackOf = (id: number): string => racks.get(id) ?? '';
    const topics = await describe(asking, [...new Set(planned.map(({ topic }) => topic))]);
    const moves = planned
      .flatMap(({ topic, partition, replicaIds }) => {
        const now = topics.get(topic)?.partitions[partition];
        if (now === undefined) return [];
        const before = now.replicaIds.filter((id) => !now.addingIds.includes(id)).map(rackOf);
        return { topic, partition, leaderId: now.leaderId, before, after: replicaIds.map(rackOf) };
      })
      .filter((move) => weakeningOf(move) !== false);
    const logs = await measure(asking, moves);
    return impactsOfMoves(moves.map((move) => ({ ...move, log: logs.get(partitionName(move)) })));
  });

/** For a preview, as the cluster cannot validate a replacement without making it. */
export const replacementImpacts = (asking: Asking, nodeId: number): Promise<Impact[]> =>
  orWarning(async () => {
    const { admin } = asking;
    const { waiting } = await admin.listBrokerProblems(limitsOf(asking));
    const partitions = await listPartitions(admin, { ...limitsOf(asking), withHidden: true });
    return impactsOfReplacing(nodeId, partitions, waiting);
  });

/** The impacts of deleting topics that are in use. */
export const deletionImpacts = async (
  asking: Asking,
  names: readonly string[],
  purge: boolean,
): Promise<Impact[]> => [
  ...names.flatMap((name) => lossOfInternalTopic(name) ?? []).map(impactOfLoss),
  ...(await contentImpacts(asking, names, purge)),
];

const contentImpacts = (
  asking: Asking,
  names: readonly string[],
  purge: boolean,
): Promise<Impact[]> =>
  orWarning(async () => {
    const reason = purge ? undefined : await whyNoneIsKept(asking);
    const isFinal = purge || reason !== undefined;
    const described = [...(await describe(asking, names)).values()];
    const atRisk = described.filter(({ keyIndex }) => isFinal || keyIndex === 'events');
    const safe = await protectedOf(asking, atRisk);
    const topics = atRisk.filter(({ name }) => !safe.includes(name));
    const placesOf = ({ name: topic, partitions }: TopicDescription) =>
      partitions.map(({ partition, leaderId }) => ({ topic, partition, leaderId }));
    const logs = await measure(asking, topics.flatMap(placesOf));
    const logsOf = (topic: TopicDescription) =>
      placesOf(topic).map((each) => logs.get(partitionName(each)));
    const ofRecords = isFinal
      ? impactsOfPurge(
          topics.map(({ name }) => name),
          topics.flatMap(logsOf),
          reason,
        )
      : topics.flatMap((topic) => impactsOfDeletingStore(topic.name, logsOf(topic)));
    const queues = (await orNothing(asking.admin.listQueues(limitsOf(asking)))) ?? [];
    const affected = queues.filter(({ deadLetters }) =>
      described.some(({ name }) => name === deadLetters),
    );
    const closed = await closedStoresOf(asking, topics);
    const ofReaders = await orWarning(() =>
      unfinishedReaderImpacts(asking.admin, closed, queues, limitsOf(asking)),
    );
    return [...ofRecords, ...ofReaders, ...affected.map(impactOfDeletingDeadLetters)];
  });

async function closedStoresOf(
  asking: Asking,
  topics: readonly TopicDescription[],
): Promise<string[]> {
  const { key } = topicLogSettings.allowedWrites;
  const stores = topics.filter(({ keyIndex }) => keyIndex === 'events').map(({ name }) => name);
  return await topicsWith(asking, stores, key, closesStore);
}

/** Those of the topics whose value of a setting is known to match. */
async function topicsWith(
  asking: Asking,
  topics: readonly string[],
  key: string,
  matches: (value: string) => boolean,
): Promise<string[]> {
  return (await settingsOf(asking, topics, [key]))
    .filter(({ entries }) => entries.some(({ name, value }) => name === key && matches(value)))
    .map(({ name }) => name);
}

/** The names of those that are known to refuse their deletion. */
export async function protectedOf(
  asking: Asking,
  topics: readonly TopicDescription[],
): Promise<string[]> {
  const { key } = topicLogSettings.deletionProtection;
  const names = topics.filter(({ restore }) => !restore?.isRunning).map(({ name }) => name);
  return await topicsWith(asking, names, key, (value) => value === 'true');
}

export const isNeverKept = ({ name, restore }: TopicDescription): boolean =>
  COORDINATOR_TOPICS.has(name) || restore?.isRunning === true;

/** Why every deletion is final. Undefined if the cluster keeps deleted topics, or cannot tell. */
export async function whyNoneIsKept(asking: Asking): Promise<string | undefined> {
  const { admin } = asking;
  const { deletedRetentionMs } = await admin.capabilities(limitsOf(asking));
  return deletedRetentionMs === 0 ? 'delete.topic.retention.ms is 0' : undefined;
}

export const queueDeletionImpacts = (asking: Asking, name: string): Promise<Impact[]> =>
  orWarning(() =>
    asking.admin.describeQueue(name, limitsOf(asking)).then(impactsOfDeletingQueue, (error) => {
      if (VarveError.is(error) && error.code === 'UNKNOWN_QUEUE') return [];
      throw error;
    }),
  );

interface Changed {
  readonly before: Settings;
  readonly after: Settings;
}

/** @param source of the values that an `unset` removes */
function changed(
  entries: readonly ConfigEntry[],
  { set = {}, unset = [] }: Wanted,
  source: ConfigEntry['source'],
): Changed {
  const window = entries.find(({ name }) => name === DEDUPLICATION_WINDOW)?.value;
  const next = (entry: ConfigEntry): string => {
    const { name, value, fallback } = entry;
    // A window may have raised the default retention, which returns when the window shrinks.
    if (name === 'retention.ms' && entry.source === 'default' && value === window)
      return set[name] ?? fallback ?? value;
    if (name === DEDUPLICATION_WINDOW && unset.includes(name)) return '0';
    if (!unset.includes(name) || entry.source !== source) return set[name] ?? value;
    return fallback ?? value;
  };
  return {
    before: new Map(entries.map(({ name, value }) => [name, value])),
    after: new Map(entries.map((entry) => [entry.name, next(entry)])),
  };
}

/** By partition name, without those whose leaders do not respond. */
async function measure(
  asking: Asking,
  places: readonly (TopicPartition & { readonly leaderId: number })[],
): Promise<Map<string, LogSize>> {
  const sizes = new Map<string, LogSize>();
  for (const [name, log] of await measureLogs(asking.admin, places, limitsOf(asking))) {
    const records = log.logEndOffset - log.logStartOffset;
    // Some records may be on the disk and in the bucket, so this is an upper bound.
    sizes.set(name, { records, bytes: log.sizeBytes + (log.remoteBytes ?? 0) });
  }
  return sizes;
}

/** By name, without those that cannot be described. */
async function describe(
  asking: Asking,
  names: readonly string[],
): Promise<Map<string, TopicDescription>> {
  const topics = await inParts(names, (some) =>
    asking.admin.describeTopics(some, limitsOf(asking)),
  );
  return new Map(topics.filter(({ error }) => !error).map((topic) => [topic.name, topic]));
}

const settingsOf = (asking: Asking, topics: readonly string[], keys = WATCHED_KEYS) =>
  inParts(topics, (some) => asking.admin.describeConfigs(some, { ...limitsOf(asking), keys }));

/** Asks about many topics, in requests of a bounded size. */
export async function inParts<T>(
  names: readonly string[],
  ask: (some: string[]) => Promise<T[]>,
): Promise<T[]> {
  const responses: T[] = [];
  for (let at = 0; at < names.length; at += TOPICS_AT_A_TIME)
    responses.push(...(await ask(names.slice(at, at + TOPICS_AT_A_TIME))));
  return responses;
}

const keysOf = ({ set = {}, unset = [] }: Wanted): string[] => [...Object.keys(set), ...unset];

const byTopicKeys = (defaults: Settings): Settings =>
  new Map(
    [...defaults]
      .filter(([key]) => TOPIC_KEYS.has(key))
      .map(([key, value]) => [TOPIC_KEYS.get(key)!, value]),
  );

const limitsOf = ({ signal }: Asking) => ({ ...BRIEFLY, ...(signal && { signal }) });

const orWarning = (survey: () => Promise<Impact[]>): Promise<Impact[]> =>
  survey().catch((error: unknown) => {
    if (!VarveError.is(error)) throw error;
    return [
      { text: `it is not known what this deletes or weakens: ${errorText(error)}`, deletes: true },
    ];
  });

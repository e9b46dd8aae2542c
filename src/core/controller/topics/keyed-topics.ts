import { unconfirmed } from '../../../base/model/confirmation.ts';
import {
  KEPT_JOBS_LEVEL,
  METADATA_VERSION,
  PRINCIPALS_LEVEL,
} from '../../../base/model/features.ts';
import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import { snapshotTableOf } from '../../../base/model/snapshot-table.ts';
import { keyedKind, kindDefaults, PRINCIPAL_SETTING } from '../../../base/model/topic-kinds.ts';
import {
  deletedTopics,
  type MetadataImage,
  metadataLevel,
  topicByName,
} from '../../metadata/image.ts';
import type { WantedConfigs } from '../settings/config-changes.ts';

const KEY_INDEX = 'key.index';
const MIN_LAG = 'min.compaction.lag.ms';

const WHOLE = 'a part of a history gives a wrong state';

/** Why a topic with a key index must keep these defaults of its kind. */
const shared = {
  durability: 'a version that was given out must survive a power cut',
  'unclean.leader.election.enable': 'such a leader would give out versions a second time',
  'message.timestamp.type': 'the age of a record must not depend on its client',
  [MIN_LAG]: 'a repeated write is recognised by its record',
};
const pinnedByKind: Record<string, Record<string, string> | undefined> = {
  events: { ...shared, 'cleanup.policy': WHOLE, 'retention.ms': WHOLE, 'retention.bytes': WHOLE },
  table: { ...shared, 'cleanup.policy': 'retention would delete the value of a key' },
};

type Configs = ReadonlyMap<string, string>;

export const hasVersions = (configs: Configs): boolean =>
  keyedKind(configs.get(KEY_INDEX)) !== undefined;

/** The settings of a new topic. A plain producer would pass by the versions of a store or table. */
export const withCheckedWrites = (image: MetadataImage, configs: Configs): Configs =>
  hasVersions(configs) && !configs.has('allowed.writes') && metadataLevel(image) >= KEPT_JOBS_LEVEL
    ? new Map(configs).set('allowed.writes', 'appends')
    : configs;

/** A service creates its store at each start, and would take an empty one for the deleted one. */
export function checkNoHistory(image: MetadataImage, name: string): Refusal | null {
  if (metadataLevel(image) < KEPT_JOBS_LEVEL) return null;
  // Snapshots only save time.
  const store = topicByName(image, name.slice(0, name.lastIndexOf('.')));
  if (store?.configs.get(KEY_INDEX) === 'events' && snapshotTableOf(store.name) === name)
    return null;
  // One without any time was purged on request, and only waits for its dead letters.
  const hasHistory = deletedTopics(image).some(
    ({ deletion, configs }) =>
      deletion.name === name && deletion.purgeAtMs > deletion.deletedAtMs && hasVersions(configs),
  );
  if (!hasHistory) return null;
  return unconfirmed(
    `${name} was deleted, and a new one would start without its records. "varve topic undelete ${name}" brings them back, and "varve topic purge ${name}" frees the name`,
  );
}

/** A leader of an older release would store the records without a principal, or with a forged one. */
export function checkPrincipalLevel(image: MetadataImage, wanted: WantedConfigs): Refusal | null {
  if (!wanted.get(PRINCIPAL_SETTING) || metadataLevel(image) >= PRINCIPALS_LEVEL) return null;
  const detail = `${PRINCIPAL_SETTING} needs ${METADATA_VERSION} ${PRINCIPALS_LEVEL}; update all nodes, and run "varve cluster upgrade"`;
  return refuse('INVALID_CONFIG', detail);
}

/** Why a topic with these settings must not get the wanted ones; null if it may. */
export function checkKeyedConfigs(configs: Configs, wanted: WantedConfigs): Refusal | null {
  const kind = configs.get(KEY_INDEX) ?? 'none';
  const wantedKind = wanted.has(KEY_INDEX) ? (wanted.get(KEY_INDEX) ?? 'none') : kind;
  if (wantedKind !== kind && (pinnedByKind[kind] ?? pinnedByKind[wantedKind]) !== undefined) {
    const detail = `${KEY_INDEX} cannot change from ${kind} to ${wantedKind}; events and table are chosen when a topic is created`;
    return refuse('INVALID_CONFIG', detail);
  }
  const defaults = kindDefaults(keyedKind(kind));
  for (const [key, reason] of Object.entries(pinnedByKind[kind] ?? {})) {
    const value = defaults.get(key);
    const given = wanted.get(key) ?? value;
    if (key === MIN_LAG ? Number(given) >= Number(value) : given === value) continue;
    const needed = `${key}=${value}${key === MIN_LAG ? ' or more' : ''}`;
    return refuse('INVALID_CONFIG', `a topic with ${KEY_INDEX}=${kind} needs ${needed}: ${reason}`);
  }
  return checkWriters(configs, wanted);
}

function checkWriters(configs: Configs, wanted: WantedConfigs): Refusal | null {
  const isStore = configs.get(KEY_INDEX) === 'events';
  const allowed = wanted.get('allowed.writes') ?? 'all';
  // Brokers must always be able to empty the snapshots of erased keys, so no table is closed.
  if (allowed !== 'all' && !(allowed === 'appends' ? hasVersions(configs) : isStore)) {
    const kinds = allowed === 'appends' ? 'an event store or a table' : 'an event store';
    const detail = `allowed.writes=${allowed} needs ${kinds}; to keep writers out of another topic, take their right to Write`;
    return refuse('INVALID_CONFIG', detail);
  }
  if (wanted.get(PRINCIPAL_SETTING) === 'true' && !hasVersions(configs))
    return refuse('INVALID_CONFIG', `${PRINCIPAL_SETTING} needs an event store or a table`);
  const source = wanted.get('copy.source');
  if (!isStore && (source || wanted.get('copy.incomplete') === 'true'))
    return refuse('INVALID_CONFIG', 'only an event store has copy.source and copy.incomplete');
  const known = configs.get('copy.source');
  if (!known || !source || source === known) return null;
  return refuse('INVALID_CONFIG', `copy.source cannot change: the store was filled from ${known}`);
}

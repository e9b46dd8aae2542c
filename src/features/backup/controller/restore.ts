import { CorruptError } from '../../../base/codec/reader.ts';
import {
  COPY_CUTOVER,
  clampEnds,
  formatCutover,
  parseCutover,
} from '../../../base/model/cutover.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import { BACKUP_DESTINATIONS_LEVEL, METADATA_VERSION } from '../../../base/model/features.ts';
import { type LeaderEpoch, leaderEpoch, type TopicId } from '../../../base/model/ids.ts';
import { errorOf, orThrow } from '../../../base/model/refusal.ts';
import type {
  BeginRestoreRequest,
  FinishRestoreRequest,
  NoteBackupRequest,
  RestoreMetadataRequest,
} from '../../../base/rpc/generated/varve/v1/backup.ts';
import { ChangePlan, type DecisionContext } from '../../../core/controller/change-plan.ts';
import { recognizeKind } from '../../../core/controller/topics/assign-kinds.ts';
import { createTopic } from '../../../core/controller/topics/create-topics.ts';
import { restoredGrowths } from '../../../core/controller/topics/growths.ts';
import { checkNoStandby } from '../../../core/controller/topics/standby-guard.ts';
import type { ConfigTexts } from '../../../core/controller/topics/topic-configs.ts';
import { entityKey, hasAcl } from '../../../core/metadata/access.ts';
import type { TopicOrigin } from '../../../core/metadata/backups.ts';
import {
  activeStandby,
  type MetadataImage,
  metadataLevel,
  topicByName,
} from '../../../core/metadata/image.ts';
import {
  decodeMetadataRecord,
  levelOf,
  NewerFormatError,
} from '../../../core/metadata/metadata-record-codec.ts';
import type { MetadataRecord } from '../../../core/metadata/metadata-records.ts';
import { EPOCH_GAP } from '../../../core/metadata/recovery-gaps.ts';
import { withRestoredDeadLetters } from '../../queues/controller/settle-dead-letters.ts';

/** Leader epochs have 31 bits. */
const MAX_ORIGINAL_EPOCH = 2 ** 31 - 3 * EPOCH_GAP;

const MAX_LOCATION_LENGTH = 4_096;

/** Belongs in the same entry as the records that open topics. */
export function raiseRestoreEpoch(plan: ChangePlan): void {
  plan.addWithoutLimit([{ type: 'restore-epoch', epoch: (plan.image.restoreEpoch ?? 0) + 1 }]);
}

/** The controller repeats the broker's check, as a request may hang on its way between them. */
export function checkRestoreEpoch(image: MetadataImage, restoreEpoch: number | undefined): void {
  if (restoreEpoch !== undefined && restoreEpoch < (image.restoreEpoch ?? 0))
    throw invalid('another restore has completed since this one has read the cluster');
}

export function noteBackup(plan: ChangePlan, request: NoteBackupRequest): void {
  const { timeMs, restoreEpoch, destination, expires = false } = request;
  checkRestoreEpoch(plan.image, restoreEpoch);
  if (timeMs < 0) throw invalid(`a backup cannot be of the time ${timeMs}`);
  const records: MetadataRecord[] = [{ type: 'backup', timeMs }];
  const location = destination?.slice(0, MAX_LOCATION_LENGTH);
  if (location && metadataLevel(plan.image) >= BACKUP_DESTINATIONS_LEVEL)
    records.push({ type: 'backup-destination', location, timeMs, expires });
  orThrow(plan.add(records));
}

export function beginRestore(
  plan: ChangePlan,
  request: BeginRestoreRequest,
  context: DecisionContext,
): TopicId {
  checkRestoreEpoch(plan.image, request.restoreEpoch);
  const known = topicByName(plan.image, request.name);
  if (known?.restore?.source === request.source) return known.topicId;
  orThrow(checkNoStandby(plan.image, 'topic', request.name));
  return createClosedTopic(plan, request, context);
}

/** Checks a request, and derives what its topic gets. */
export function closedTopicOf(request: BeginRestoreRequest): {
  readonly configs: ConfigTexts;
  readonly origins: readonly TopicOrigin[];
  readonly firstEpoch: LeaderEpoch;
} {
  if (request.leaderEpoch < 0 || request.leaderEpoch > MAX_ORIGINAL_EPOCH)
    throw invalid(`a topic with leader epoch ${request.leaderEpoch} cannot be restored`);
  const origins = request.origins.map(checkedOrigin);
  const configs = { ...request.configs };
  const cutover = parseCutover(configs[COPY_CUTOVER]);
  if (cutover !== undefined) {
    const ends = clampEnds(cutover.ends, origins[0]?.ends);
    configs[COPY_CUTOVER] = formatCutover({ ...cutover, ends });
  }
  // The original may have had many more leaders after the backup, and clients remember their
  // epochs.
  const firstEpoch = leaderEpoch((Math.floor(request.leaderEpoch / EPOCH_GAP) + 1) * EPOCH_GAP);
  return { configs, origins, firstEpoch };
}

function checkedOrigin({ topicId, ends }: BeginRestoreRequest['origins'][number]): TopicOrigin {
  if (!/^[\w-]{22}$/.test(topicId) || ends.some((end) => end < 0))
    throw invalid('an origin needs the id of a topic, and offsets from 0 on');
  return { topicId: topicId as TopicId, ends };
}

/** Creates a topic and closes it to clients in one entry, so that nobody ever sees a part of it. */
export function createClosedTopic(
  plan: ChangePlan,
  request: BeginRestoreRequest,
  context: DecisionContext,
): TopicId {
  const { name, source, partitionCount, replicationFactor } = request;
  const { configs, origins, firstEpoch } = closedTopicOf(request);
  const draft = new ChangePlan(plan.image, plan.position);
  const topic = { name, partitionCount, replicationFactor, configs };
  const created = createTopic(draft, topic, context, { isRestored: true });
  if ('detail' in created) throw errorOf(created);
  const topicId = created.topicId!;
  // A backup has the values in force, and no kind.
  draft.addWithoutLimit(recognizeKind(draft.image, draft.image.topics.get(topicId)!));
  draft.addWithoutLimit(
    restoredGrowths(draft.image, draft.image.topics.get(topicId)!, request.growths),
  );
  const records = draft.records.map((record) =>
    record.type === 'partition' ? { ...record, leaderEpoch: firstEpoch } : record,
  );
  orThrow(
    plan.add([...records, { type: 'topic-restore', topicId, source, isRunning: true, origins }]),
  );
  return topicId;
}

export function finishRestore(
  plan: ChangePlan,
  { topicIds, origins: given }: FinishRestoreRequest,
): void {
  // The topics of an interrupted promotion look like those of any restore.
  if (activeStandby(plan.image) !== undefined)
    throw invalid('this cluster is a standby, so only its promotion opens topics');
  for (const [at, topicId] of (topicIds as readonly TopicId[]).entries()) {
    const restore = plan.image.topics.get(topicId)?.restore;
    if (restore === undefined)
      throw invalid(`no restore has made a topic of id ${topicId.slice(0, 22)}, or it is deleted`);
    const origins = given[at] ? [checkedOrigin(given[at])] : restore.origins;
    if (restore.isRunning)
      orThrow(
        plan.add([{ type: 'topic-restore', topicId, ...restore, origins, isRunning: false }]),
      );
  }
  raiseRestoreEpoch(plan);
}

/**
 * Adds what the cluster lacks, and removes what an access file has seeded. A repeat does no harm.
 */
export function restoreMetadata(plan: ChangePlan, request: RestoreMetadataRequest): void {
  checkRestoreEpoch(plan.image, request.restoreEpoch);
  const records = request.records.map(decoded);
  if (records.filter(({ type }) => type === 'queue').length > 1)
    throw invalid('a request restores at most one queue, as its position becomes the id');
  for (const record of records) {
    const added = lacking(plan, record);
    if (added === undefined) continue;
    if (levelOf(added) > metadataLevel(plan.image)) {
      const detail = `the backup has a record of the type ${added.type} that needs ${METADATA_VERSION} ${levelOf(added)}; run "varve cluster upgrade" first`;
      throw new ApiError(Errors.UNSUPPORTED_VERSION, detail);
    }
    orThrow(plan.add([added]));
  }
}

function lacking(
  { image, position }: ChangePlan,
  record: MetadataRecord,
): MetadataRecord | undefined {
  const { access } = image;
  switch (record.type) {
    case 'user':
      return access.users.has(record.name) ? undefined : { ...record, userId: position };
    case 'acl':
      return hasAcl(access, record) ? undefined : record;
    case 'remove-user':
      return access.seededUsers.includes(record.name) ? record : undefined;
    case 'remove-acl':
      return hasAcl(access, record) ? record : undefined;
    case 'quota':
      return access.quotas.has(entityKey(record.entity)) ? undefined : record;
    case 'access-file':
      return record.revision > access.fileRevision ? record : undefined;
    case 'group-config':
      return image.groupConfigs.get(record.groupId)?.has(record.key) ? undefined : record;
    case 'queue':
      return image.queues.has(record.name)
        ? undefined
        : { ...withRestoredDeadLetters(image, record), queueId: position, starts: [] };
    case 'producer-ids':
      return record.nextProducerId > image.nextProducerId ? record : undefined;
    default:
      throw invalid(`a record of the type ${record.type} cannot be restored`);
  }
}

function decoded(bytes: Uint8Array): MetadataRecord {
  try {
    return decodeMetadataRecord(bytes);
  } catch (error) {
    if (!(error instanceof CorruptError || error instanceof NewerFormatError)) throw error;
    throw invalid(error.message);
  }
}

const invalid = (detail: string): ApiError => new ApiError(Errors.INVALID_REQUEST, detail);

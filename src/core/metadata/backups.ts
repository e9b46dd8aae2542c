import type { TopicId } from '../../base/model/ids.ts';

/** A topic whose records a restored topic has, at the same offsets. */
export interface TopicOrigin {
  readonly topicId: TopicId;
  /** By partition. Both topics have the same records before these offsets. */
  readonly ends: readonly number[];
}

/** What a topic remembers of the restore that made it. */
export interface TopicRestore {
  /** Names what was restored, so that an interrupted restore recognises its topics. */
  readonly source: string;
  /** While it runs, the topic refuses all clients and keeps all records. */
  readonly isRunning: boolean;
  /** The topic of the backup, and then those from which that one was restored. */
  readonly origins: readonly TopicOrigin[];
}

const IMPORT_PREFIX = 'kafka/';

/** The `source` of a topic that `varve kafka import` fills. */
export const importSource = (clusterId: string, topicId: string): string =>
  `${IMPORT_PREFIX}${clusterId}/${topicId}`;

export const isImportSource = (source: string): boolean => source.startsWith(IMPORT_PREFIX);

/** Whether a topic is closed until its import from Kafka is finished. */
export const isBeingImported = (
  topic: { readonly restore?: TopicRestore | undefined } | undefined,
): boolean => topic?.restore?.isRunning === true && isImportSource(topic.restore.source);

export interface TopicRestoreRecord extends TopicRestore {
  readonly type: 'topic-restore';
  readonly topicId: TopicId;
}

/** A backup of the cluster as it was at this time is complete. */
export interface BackupRecord {
  readonly type: 'backup';
  readonly timeMs: number;
}

export interface BackupDestination {
  /** An absolute path, or a URL. */
  readonly location: string;
  /** The moment that its last backup shows. */
  readonly timeMs: number;
  /** Whether a lifecycle rule deletes the files of that backup. */
  readonly expires: boolean;
}

export interface BackupDestinationRecord extends BackupDestination {
  readonly type: 'backup-destination';
}

const MAX_DESTINATIONS = 16;

/** The most recently used last. */
export const withDestination = (
  known: readonly BackupDestination[] | undefined,
  { location, timeMs, expires }: BackupDestination,
): BackupDestination[] => [
  ...(known ?? []).filter((each) => each.location !== location).slice(1 - MAX_DESTINATIONS),
  { location, timeMs, expires },
];

/** Rises whenever restored topics open, and so fences the runs that were planned before. */
export interface RestoreEpochRecord {
  readonly type: 'restore-epoch';
  readonly epoch: number;
}

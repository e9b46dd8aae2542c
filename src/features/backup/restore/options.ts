import { isImportSource } from '../../../core/metadata/backups.ts';

export interface RestoreOptions {
  /** The archive has only what a standby keeps. */
  readonly isFromStandby?: boolean | undefined;
  /** Reads only this backup. */
  readonly backup?: string | undefined;
  /** Restores only this topic, into a cluster that may be in use. */
  readonly topic?: string | undefined;
  /** With `topic`: its new name. */
  readonly as?: string | undefined;
  /** With `topic`: restores it as it was at this time. */
  readonly untilMs?: number | undefined;
  /**
   * With `untilMs`: each partition ends before its first later record, whatever follows that. It
   * must be given if it makes a difference.
   */
  readonly isStrict?: boolean | undefined;
  /** Settings for the restored topics, in place of those that they had. */
  readonly configs?: Readonly<Record<string, string>> | undefined;
  readonly replicationFactor?: number | undefined;
  /** Leaves out the offsets of groups and scheduled records, and the progress of new queues. */
  readonly recordsOnly?: boolean | undefined;
  /**
   * With `topic`: groups and queues stay as far as they have come in the deleted topic. That is the
   * default, unless that topic has lost records of the backup.
   */
  readonly keepsProgress?: boolean | undefined;
  /** Leaves `access.mode` as the cluster has it. */
  readonly keepsAccessMode?: boolean | undefined;
  /** Brings back the keys, users and rights that were taken away since, and a shorter retention. */
  readonly revives?: boolean | undefined;
  /** Ends a standby. */
  readonly promotes?: boolean | undefined;
  /** Confirms that a topic keeps fewer records than its original, or that more users may read it. */
  readonly force?: boolean | undefined;
  /** Ends after the plan. */
  readonly isDryRun?: boolean | undefined;
}

export const keepsName = ({ topic, as = topic }: RestoreOptions): boolean => as === topic;

/** Whether groups get their offsets, and topics their scheduled records. */
export const hasState = (options: RestoreOptions): boolean =>
  !options.recordsOnly && keepsName(options);

/** What a topic remembers of its restore: all options that decide which batches it gets. */
export function sourceText(
  id: string,
  topicId: string,
  { backup, untilMs, isStrict, revives, promotes }: RestoreOptions,
): string {
  const isJoined = untilMs !== undefined && backup === undefined;
  const flags = [...(isJoined ? ['joined'] : []), ...(isStrict ? ['strict'] : [])];
  // The copies of a standby have their batches already.
  if (revives && !promotes) flags.push('revive');
  return [id, topicId, untilMs, ...flags].join('/');
}

export const backupIn = (source: string): string => source.split('/')[0]!;

/** In a restore from the bucket of tiered storage, the id of the backup begins so. */
export const BUCKET_ID = 'bucket-';

export const isFromBucket = (source: string): boolean => source.startsWith(BUCKET_ID);

/** The flags of the command that goes on with such a restore. */
export function flagsIn(source: string): string {
  if (isFromBucket(source)) return '"varve tier restore"';
  if (isImportSource(source)) return '"varve kafka import"';
  const [id, , untilMs, ...flags] = source.split('/');
  return [
    ...(flags.includes('joined') ? [] : [`--backup ${id}`]),
    ...(untilMs ? [`--until ${new Date(Number(untilMs)).toISOString()}`] : []),
    ...flags.flatMap((flag) => (flag === 'joined' ? [] : `--${flag}`)),
  ].join(' ');
}

import type { TopicId } from '../../base/model/ids.ts';

/**
 * The controller has deleted, undeleted or purged this table with its store. An application may go
 * on to ask the same for the table, and that must succeed under any later controller.
 */
export interface SnapshotTableRecord {
  readonly type: 'snapshot-table';
  readonly topicId: TopicId;
  /** The name under which it was deleted. */
  readonly name: string;
  /** Nobody has asked for the table itself to go, so the next store of that name gets a new one. */
  readonly isExpected: boolean;
}

const REMEMBERED_MAX = 1_000;

export const withSnapshotTable = (
  known: readonly SnapshotTableRecord[],
  record: SnapshotTableRecord,
): SnapshotTableRecord[] =>
  [...known.filter(({ topicId }) => topicId !== record.topicId), record].slice(-REMEMBERED_MAX);

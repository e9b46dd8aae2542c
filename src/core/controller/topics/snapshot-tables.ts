import { snapshotTableOf } from '../../../base/model/snapshot-table.ts';
import {
  type DeletedTopicImage,
  isEventStore,
  isTable,
  type MetadataImage,
  type TopicImage,
  topicByName,
} from '../../metadata/image.ts';
import type { SnapshotTableRecord } from '../../metadata/snapshot-tables.ts';

// A table belongs to a store by its name and by the kinds of both, as it does for an erasure.

/** The table of snapshots of a store that is in use. */
export function tableOfStore(image: MetadataImage, store: TopicImage): TopicImage | undefined {
  const table = isEventStore(store) ? topicByName(image, snapshotTableOf(store.name)) : undefined;
  return table !== undefined && isTable(table) ? table : undefined;
}

export function storeOfTable(image: MetadataImage, table: TopicImage): TopicImage | undefined {
  const store = topicByName(image, table.name.slice(0, -snapshotTableOf('').length));
  return store !== undefined && tableOfStore(image, store) === table ? store : undefined;
}

/** Whether one request has deleted this store and this, its table. */
export const wasDeletedWith = (store: DeletedTopicImage, table: DeletedTopicImage): boolean =>
  table.deletion.deletedAtMs === store.deletion.deletedAtMs &&
  table.deletion.name === snapshotTableOf(store.deletion.name) &&
  isEventStore(store) &&
  isTable(table);

export const remember = (
  { topicId, name, deletion }: TopicImage,
  isExpected: boolean,
): SnapshotTableRecord => ({
  type: 'snapshot-table',
  topicId,
  name: deletion?.name ?? name,
  isExpected,
});

/** The last such table that has shared the fate of its store. An empty id fits any. */
export const rememberedTable = (
  { snapshotTables }: MetadataImage,
  { name, topicId }: { readonly name?: string; readonly topicId?: string },
): SnapshotTableRecord | undefined =>
  snapshotTables.findLast(
    (each) => each.name === (name ?? each.name) && each.topicId === (topicId || each.topicId),
  );

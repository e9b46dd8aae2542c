import { type KeyedBytes, visitRecords } from '../../../core/coordinator/partition-log.ts';
import { decodeGroupRecord } from '../../../core/group/group-record-codec.ts';
import {
  emptyGroupState,
  type GroupState,
  replayGroupRecord,
} from '../../../core/group/group-state.ts';
import { GROUPS_TOPIC, topicByName } from '../../../core/metadata/image.ts';
import { QUEUE_STATE_TOPIC } from '../../../core/metadata/queues.ts';
import { type QueueStates, stateShard } from '../../queues/rules/state-shard.ts';
import type { Archive } from '../archive.ts';
import type { Cluster } from '../cluster.ts';
import { chunksOf, type Manifest } from '../manifest.ts';
import { historiesOf } from './history.ts';
import { liveBatches } from './live-topics.ts';
import { topicNamed } from './selection.ts';

/** How far groups and queues have come, in a backup or in a cluster. */
export interface Progress {
  readonly groups: GroupState['offsets'];
  readonly queues: QueueStates;
}

/** Visits the committed records of an internal topic. */
type StateReader = (topic: string, visit: (record: KeyedBytes) => void) => Promise<void>;

export async function readProgress(
  read: StateReader,
  wanted: { readonly groups: boolean; readonly queues: boolean },
): Promise<Progress> {
  let groups = emptyGroupState;
  let queues = stateShard.initial;
  if (wanted.groups)
    await read(GROUPS_TOPIC, (bytes) => {
      const record = decodeGroupRecord(bytes);
      if (record?.type === 'offset') groups = replayGroupRecord(groups, record);
    });
  if (wanted.queues)
    await read(QUEUE_STATE_TOPIC, (bytes) => {
      const record = stateShard.decode(bytes);
      if (record !== undefined) queues = stateShard.replay(queues, record, 0);
    });
  return { groups: groups.offsets, queues };
}

/** Only committed transactions are left, so they count at once, and markers mean nothing. */
function visitFrom(start: number, batches: Uint8Array, visit: (record: KeyedBytes) => void): void {
  visitRecords(batches, ({ key, value, marker }, offset) => {
    if (marker === undefined && offset >= start) visit({ key, value });
  });
}

export const inBackup =
  (archive: Archive, manifest: Manifest): StateReader =>
  async (topic, visit) => {
    for (const shard of historiesOf(topicNamed(manifest, topic)))
      for await (const bytes of archive.readChunks(shard.folder, chunksOf(shard)))
        visitFrom(shard.start, bytes, visit);
  };

/** No call of a coordinator shows the progress in a deleted topic, so this reads their logs. */
export const inCluster =
  (cluster: Cluster): StateReader =>
  async (name, visit) => {
    let partition = 0;
    await cluster.withImage(async (image) => {
      const topic = topicByName(image, name);
      for (; topic !== undefined && partition < topic.partitions.length; partition++) {
        for await (const batch of liveBatches(cluster, topic, partition))
          visitFrom(0, batch.bytes, visit);
      }
    });
  };

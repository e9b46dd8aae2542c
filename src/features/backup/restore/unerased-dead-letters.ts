import { nameList } from '../../../base/model/name-list.ts';
import { DEAD_LETTERS_SETTING } from '../../../base/model/topic-kinds.ts';
import { RecordCursor } from '../../../core/records/record-cursor.ts';
import { MAX_DECOMPRESSED_BYTES } from '../../../core/records/record-times.ts';
import { type Origin, originOf } from '../../queues/rules/origin.ts';
import { bytesOf, textOf } from '../../schedules/rules/stored-records.ts';
import type { Archive } from '../archive.ts';
import { findMarkers, type Marker } from '../erasures.ts';
import { folderOf, type Manifest } from '../manifest.ts';
import { allChunksOf, batchesOf, historiesOf } from './history.ts';
import type { Selection } from './selection.ts';

/**
 * The dead letter of a lost event may have a higher offset than the marker that erases it. Brokers
 * then go by leader epochs, and a restored store no longer has those.
 */
export async function deadLetterWarnings(
  archive: Archive,
  { manifest, topics }: Selection,
): Promise<string[]> {
  const stores = new Map<string, { name: string; markers: Map<string, Marker> }>();
  for (const { name, backup, histories } of topics)
    for (const history of name === backup.name ? histories : []) {
      const markers = await findMarkers(archive, history.folder, allChunksOf(history));
      if (markers.size > 0) stores.set(history.folder, { name, markers });
    }
  if (stores.size === 0) return [];
  const keys = new Map<string, Set<string>>();
  for await (const [key, origin] of deadLettersIn(archive, manifest)) {
    const { topicId, partition, offset, leaderEpoch } = origin;
    const store = stores.get(folderOf(topicId, partition));
    const marker = store?.markers.get(key);
    if (marker === undefined || offset < marker.offset || leaderEpoch === undefined) continue;
    const { name } = store!;
    if (marker.leaderEpoch > leaderEpoch)
      keys.set(name, (keys.get(name) ?? new Set<string>()).add(`${bytesOf(key)}`));
  }
  return Array.from(
    keys,
    ([name, own]) =>
      `dead letters may keep events that ${name} has lost, though their keys were erased: ${nameList([...own])}; erase them again`,
  );
}

async function* deadLettersIn(
  archive: Archive,
  { topics }: Manifest,
): AsyncIterable<[string, Origin]> {
  const deadLetters = topics.filter(({ configs }) => configs[DEAD_LETTERS_SETTING] === 'true');
  for (const history of deadLetters.flatMap(historiesOf))
    for await (const batches of batchesOf(archive, history, history.start))
      for (const batch of batches.filter(({ isControl }) => !isControl)) {
        const cursor = new RecordCursor(batch, { maxDecompressedBytes: MAX_DECOMPRESSED_BYTES });
        while (cursor.advance()) {
          const origin = originOf(cursor.headers);
          if (origin !== undefined && cursor.hasKey) yield [textOf(cursor.key!), origin];
        }
      }
}

import { parseSettings } from '../../base/config/parse-settings.ts';
import type { TopicId } from '../../base/model/ids.ts';
import { type Refusal, refuse } from '../../base/model/refusal.ts';
import { topicLogDefaultSettings } from '../log/topic-config.ts';
import { type MetadataImage, replayAll } from '../metadata/image.ts';
import { decodeMetadataRecord, encodeMetadataRecord } from '../metadata/metadata-record-codec.ts';
import type { MetadataRecord } from '../metadata/metadata-records.ts';
import { logConfigOf } from '../replication/dynamic-settings.ts';

/** Records as every node will read them from the log, and the metadata after them. */
export interface TriedRecords {
  readonly records: readonly MetadataRecord[];
  readonly image: MetadataImage;
}

/**
 * Does with records what every node will do once they are committed: it encodes, decodes and
 * replays them, and derives the settings that they change. A committed record that fails there
 * would fail on all nodes, and again at each start. Only failures that these records bring in
 * refuse them, so a broken topic can still be mended.
 */
export function tryRecords(
  before: MetadataImage,
  proposed: readonly MetadataRecord[],
  position: number,
): TriedRecords | Refusal {
  try {
    const records = proposed.map((record) => decodeMetadataRecord(encodeMetadataRecord(record)));
    const image = replayAll(before, records, position);
    for (const topicId of reconfigured(records)) {
      const known = problemsOf(before, topicId);
      const problem = problemsOf(image, topicId).find((each) => !known.includes(each));
      if (problem !== undefined)
        return refuse('INVALID_CONFIG', `brokers could not use ${problem}`);
    }
    return { records, image };
  } catch (error) {
    const detail = `the nodes could not apply this change, so nothing was changed; this is a bug in Varve: ${error}`;
    return refuse('UNKNOWN_SERVER_ERROR', detail);
  }
}

/** The topics whose settings change; null stands for the defaults of all topics. */
function reconfigured(records: readonly MetadataRecord[]): Set<TopicId | null> {
  const ids = new Set<TopicId | null>();
  for (const record of records) {
    if (record.type === 'topic-config') ids.add(record.topicId);
    if (record.type === 'topic-default' || record.type === 'broker-config') ids.add(null);
  }
  return ids;
}

const builtIn = parseSettings(topicLogDefaultSettings, new Map());

function problemsOf(image: MetadataImage, topicId: TopicId | null): readonly string[] {
  const topic = topicId === null ? undefined : image.topics.get(topicId);
  return logConfigOf(image, topic?.configs ?? new Map(), builtIn).problems;
}

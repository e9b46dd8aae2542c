import type { FileSystem } from '../../../base/env/ports.ts';
import { replaceFile } from '../../../base/env/replace-file.ts';
import { replaceOrRepair } from '../../../base/model/damage-advice.ts';
import type { TopicId } from '../../../base/model/ids.ts';
import { StorageError } from '../disk/disk-health.ts';
import { formatTopicId, parseTopicId, TOPIC_ID_FILE } from '../format/file-names.ts';
import type { LogReports } from '../log-reports.ts';
import { readIfThere } from '../segment/index-files.ts';

/** What other files know about the topic of a folder. */
export interface TopicIdHints {
  /** The topic id in the checkpoints. It may belong to an older topic of the same name. */
  readonly checkpointed: TopicId | undefined;
  /** Whether the metadata has the topic, has deleted it, or does not know it. */
  readonly describe: (topicId: TopicId) => 'here' | 'deleted' | 'unknown';
}

/**
 * Reads the topic id of a log's folder. `undefined` if the folder was never finished, so that it
 * has no records. The file has no checksum. If its topic is unknown but the checkpoints name an
 * existing one, the file is rewritten from the checkpoints. Throws `StorageError` if the topic
 * cannot be found out.
 */
export async function readTopicId(
  folder: string,
  hints: TopicIdHints,
  ports: { readonly files: FileSystem; readonly reporter: LogReports },
): Promise<TopicId | undefined> {
  const { files, reporter } = ports;
  const { checkpointed, describe } = hints;
  const path = `${folder}/${TOPIC_ID_FILE}`;
  const bytes = await readIfThere(files, path);
  const found = bytes === undefined ? undefined : parseTopicId(new TextDecoder().decode(bytes));
  const isUseless = found === undefined || describe(found) === 'unknown';
  if (isUseless && checkpointed !== undefined && describe(checkpointed) === 'here') {
    await replaceFile(
      files,
      folder,
      TOPIC_ID_FILE,
      new TextEncoder().encode(formatTopicId(checkpointed)),
    );
    reporter.rebuilt('topic-id', path, `it says ${found ?? 'nothing'}, the marks ${checkpointed}`);
    return checkpointed;
  }
  if (found !== undefined) return found;
  const names = await files.list(folder);
  if (!names.some((file) => file.endsWith('.log'))) return undefined;
  throw new StorageError(
    `${folder} has segments, but its ${TOPIC_ID_FILE} does not say of which topic. ${replaceOrRepair('copy that file from another partition of the topic, or move that folder away and go on without its records')}`,
  );
}

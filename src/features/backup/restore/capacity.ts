import { VarveError } from '../../../client/errors.ts';
import {
  COORDINATOR_TOPICS,
  type MetadataImage,
  topicByName,
  topicsByName,
} from '../../../core/metadata/image.ts';
import { BackupError } from '../errors.ts';
import { flagsIn, type RestoreOptions, sourceText } from './options.ts';
import type { SelectedTopic, Selection } from './selection.ts';

// A restore overwrites nothing. These checks name what stands in its way.

/** The selected topics that no earlier run has completed. */
export function topicsLeft(
  image: MetadataImage,
  { manifest, topics }: Selection,
  options: RestoreOptions,
): SelectedTopic[] {
  const sources = topics.map(
    ({ name, backup }) => [name, sourceText(manifest.id, backup.topicId, options)] as const,
  );
  checkCapacity(image, new Map(sources), options.topic);
  const left = topics.filter(({ name }) => topicByName(image, name)?.restore?.isRunning !== false);
  // The topics may have lost their records since, so this is not a success.
  if (topics.length > 0 && left.length === 0)
    throw restoredAlready(manifest.id, options.as ?? options.topic);
  return left;
}

/**
 * @param wanted the source of each topic, by name
 * @param topic undefined for a whole cluster
 */
function checkCapacity(
  image: MetadataImage,
  wanted: ReadonlyMap<string, string>,
  topic: string | undefined,
): void {
  const other = topicsByName(image).find(
    ({ name, restore }) =>
      (wanted.has(name) || (topic === undefined && !COORDINATOR_TOPICS.has(name))) &&
      (restore === undefined || restore.source !== wanted.get(name)),
  );
  if (other === undefined) return;
  const plain =
    topic === undefined
      ? `the cluster is not empty: it has topic ${other.name}; restore into a new cluster, or one topic with --topic`
      : `topic ${other.name} exists; delete it, or restore under another name with --as`;
  throw new VarveError(
    'TOPIC_ALREADY_EXISTS',
    other.restore?.isRunning
      ? `another restore has begun topic ${other.name}; go on with ${flagsIn(other.restore.source)}, or delete the topic`
      : plain,
  );
}

/** A restore that was given up leaves its queues behind, and they would hold back retention. */
export function checkQueues(
  image: MetadataImage,
  wanted: readonly { readonly name: string }[],
): void {
  const names = new Set(wanted.map(({ name }) => name));
  const other = [...image.queues.keys()].find((name) => !names.has(name));
  if (other !== undefined)
    throw new BackupError(
      `the cluster is not empty: it has queue ${other}; restore into a new cluster`,
    );
}

function restoredAlready(id: string, as: string | undefined): VarveError {
  const [what, advice] =
    as === undefined
      ? ['the cluster', 'use a new cluster, or --topic']
      : [`topic ${as}`, 'delete it, or use another name with --as'];
  return new VarveError(
    'TOPIC_ALREADY_EXISTS',
    `${what} was restored from backup ${id} already, and nothing is changed; to restore again, ${advice}`,
  );
}

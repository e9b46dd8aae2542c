import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import { topicLogSettings } from '../../log/topic-config.ts';
import { type MetadataImage, type TopicImage, topicByName } from '../../metadata/image.ts';
import { queueOfDeadLetters } from '../../metadata/queue-index.ts';
import { storeOfTable } from './snapshot-tables.ts';

const { key } = topicLogSettings.deletionProtection;

/** Why nobody may delete this topic; null if it is not protected. */
export function checkProtection(image: MetadataImage, topic: TopicImage): Refusal | null {
  // Deleting the topic is the only way to give up a restore.
  if (topic.restore?.isRunning) return null;
  const owner = [topic, storeOfTable(image, topic)].find(
    (each) => each?.configs.get(key) === 'true',
  );
  if (owner === undefined) return null;
  const has = owner === topic ? 'has' : `holds the snapshots of ${owner.name}, which has`;
  return refuse(
    'POLICY_VIOLATION',
    `topic "${topic.name}" ${has} ${key}=true; to delete anyway, first run "varve topic alter ${owner.name} --config ${key}=false"`,
  );
}

/**
 * Like `checkProtection`, but for deleting records. A redrive must delete the dead letters that it
 * has copied.
 */
export function checkRecordProtection(image: MetadataImage, name: string): Refusal | null {
  const topic = topicByName(image, name);
  const refusal = topic === undefined ? null : checkProtection(image, topic);
  if (refusal === null) return null;
  return queueOfDeadLetters(image, name) ? null : refusal;
}

import type { TopicPartition } from '../../base/model/ids.ts';
import { isBeingImported } from '../../core/metadata/backups.ts';
import { liveTopics, topicByName } from '../../core/metadata/image.ts';
import type { Cluster } from '../backup/cluster.ts';
import { BackupError } from '../backup/errors.ts';
import type { Kafka } from './source/kafka.ts';
import { atLeaders, listSpans } from './source/read-logs.ts';

/** Offsets that Kafka has got after the cut-over. */
export interface Stray extends TopicPartition {
  readonly from: number;
  readonly to: number;
}

/** @param names of topics that an import has opened */
export async function findStrays(
  cluster: Cluster,
  kafka: Kafka,
  names: readonly string[],
): Promise<Stray[]> {
  if (names.length === 0) return [];
  const { image } = await cluster.snapshot();
  const strays: Stray[] = [];
  const all = (await kafka.describe(names)).flatMap(({ partitions }) =>
    partitions.map((place) => ({ place })),
  );
  await atLeaders(kafka, all, async (ask, led) => {
    const spans = await listSpans(
      ask,
      led.map(({ place }) => place),
    );
    for (const [at, { end: to }] of spans.entries()) {
      const { topic, partition } = led[at]!.place;
      const from = topicByName(image, topic)?.restore?.origins[0]?.ends[partition] ?? 0;
      if (to > from) strays.push({ topic, partition, from, to });
    }
  });
  return strays.sort((a, b) => a.topic.localeCompare(b.topic) || a.partition - b.partition);
}

/**
 * Deletes unfinished copies, and returns their names.
 *
 * @param given undefined for all
 */
export async function abandon(
  cluster: Cluster,
  given: readonly string[] | undefined,
): Promise<string[]> {
  const { image } = await cluster.retry(() => cluster.snapshot());
  const named = given?.flatMap((name) => topicByName(image, name) ?? []);
  const other = named?.find((topic) => !isBeingImported(topic));
  if (other !== undefined)
    throw new BackupError(
      `topic ${other.name} is no unfinished import, so nothing is deleted; "varve topic delete" deletes any topic`,
    );
  const names = [
    ...new Set((named ?? liveTopics(image).filter(isBeingImported)).map(({ name }) => name)),
  ];
  for (const name of names)
    await cluster.client.admin().deleteTopic(name, { ...cluster.limits, force: true });
  return names;
}

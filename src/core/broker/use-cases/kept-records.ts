import { delay } from '../../../base/env/abortable.ts';
import { mapLimited } from '../../../base/env/concurrency.ts';
import { unconfirmed } from '../../../base/model/confirmation.ts';
import { KEPT_JOBS_LEVEL } from '../../../base/model/features.ts';
import { nameList } from '../../../base/model/name-list.ts';
import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import { checkProtection } from '../../controller/topics/deletion-protection.ts';
import { keptBy, retentionLoss } from '../../log/retention-losses.ts';
import {
  COORDINATOR_TOPICS,
  type MetadataImage,
  metadataLevel,
  type TopicImage,
  topicByName,
} from '../../metadata/image.ts';
import { logConfigOf } from '../../replication/dynamic-settings.ts';
import type { Context } from '../broker-services.ts';
import { onTopic } from './rights.ts';

// Guards the records that exist against settings that would keep fewer of them.

export const TOPICS_AT_A_TIME = 16;
/** The leaders of a new topic may not know of it yet. */
const LEADER_WAIT_MS = 2_000;
const RETRY_MS = 100;

/** @param force missing from older clients, which need no confirmation before the upgrade */
export const isConfirmed = ({ metadata }: Context, force: boolean | undefined): boolean =>
  force ?? metadataLevel(metadata.image) < KEPT_JOBS_LEVEL;

/** Undefined if a leader does not tell. */
export async function hasRecords(
  { metadata: { image }, features }: Context,
  name: string,
): Promise<boolean | undefined> {
  if (topicByName(image, name) === undefined) return false;
  const [starts, ends] = await Promise.all(
    [0, -1].map((timestampMs) => features.findOffsets(image, name, timestampMs)),
  );
  if (starts === undefined || ends === undefined) return undefined;
  const endOf = new Map(ends.map(({ partition, offset }) => [partition, offset]));
  return starts.some(({ partition, offset }) => offset < endOf.get(partition)!);
}

interface Loss {
  readonly name: string;
  readonly isDeleted: boolean;
  readonly text: string;
  readonly protection: Refusal | null;
}

/**
 * Judges a change of settings by the images before and after it. It refuses if one of the topics
 * would keep fewer records, and may have some. A confirmation does not help a protected topic.
 *
 * @param topics as they are in `before`
 */
export async function checkKeptRecords(
  context: Context,
  { before, after }: { readonly before: MetadataImage; readonly after: MetadataImage },
  topics: readonly TopicImage[],
  force: boolean | undefined,
): Promise<Refusal | undefined> {
  const losses = topics.flatMap((was): Loss[] => {
    const is = after.topics.get(was.topicId);
    // Their compaction removes only what the coordinators have replaced.
    if (is === undefined || COORDINATOR_TOPICS.has(was.name)) return [];
    const text = retentionLoss(keptIn(context, before, was), keptIn(context, after, is));
    if (text === undefined) return [];
    const protection = checkProtection(before, was) && checkProtection(after, is);
    return [{ name: (was.deletion ?? was).name, isDeleted: !!was.deletion, text, protection }];
  });
  const isShown = ({ name }: { readonly name: string }): boolean =>
    context.access.shows(context.caller, onTopic('Describe', name));
  for (const was of topics) {
    const is = after.topics.get(was.topicId);
    const begins =
      is && !keptIn(context, before, was).isCompacted && keptIn(context, after, is).isCompacted;
    if (begins && (await hasMovedKeys(context, was)))
      return movedKeys(isShown(was) ? was.name : 'a topic that you may not describe');
  }
  const guarded = await oneWithRecords(
    context,
    losses.filter(({ protection }) => protection),
  );
  if (guarded !== undefined)
    return refuse(
      'POLICY_VIOLATION',
      isShown(guarded)
        ? `${guarded.name} would lose records: it ${guarded.text}. But ${guarded.protection!.detail}`
        : 'a topic that you may not describe would lose records, and has deletion.protection=true',
    );
  if (isConfirmed(context, force) || !(await oneWithRecords(context, losses))) return undefined;
  const texts = Array.from(
    Map.groupBy(losses, ({ text }) => text),
    ([text, alike]) => {
      const shown = alike
        .filter(isShown)
        .map(({ name, isDeleted }) => (isDeleted ? `${name} (deleted)` : name))
        .sort();
      const hidden = shown.length < alike.length ? ['topics that you may not describe'] : [];
      return `${nameList([...shown, ...hidden])} ${text}`;
    },
  );
  return unconfirmed(
    `${texts.slice(0, 3).join('; ')}${texts.length > 3 ? '; and so on' : ''}${FOR_GOOD}`,
  );
}

/** The same for the settings with which a topic is undeleted. Its records cannot be counted. */
export function checkUndeletedRecords(
  context: Context,
  topic: TopicImage,
  configs: Readonly<Record<string, string>>,
  force: boolean | undefined,
): Refusal | undefined {
  const { image } = context.metadata;
  const changed = { configs: new Map([...topic.configs, ...Object.entries(configs)]) };
  const [was, is] = [keptIn(context, image, topic), keptIn(context, image, changed)];
  const text = retentionLoss(was, is);
  if (text === undefined) return undefined;
  const name = topic.deletion?.name ?? topic.name;
  if (is.isCompacted && !was.isCompacted && isBeforeGrowth(topic, [])) return movedKeys(name);
  if (isConfirmed(context, force)) return checkProtection(image, topic) ?? undefined;
  return unconfirmed(`${name} ${text}${FOR_GOOD}`);
}

/** Whether it may have records from before it got more partitions. */
async function hasMovedKeys({ metadata, features }: Context, topic: TopicImage): Promise<boolean> {
  if (topic.restore?.isRunning || !isBeforeGrowth(topic, [])) return false;
  const starts = topic.deletion ? [] : await features.findOffsets(metadata.image, topic.name, 0);
  return isBeforeGrowth(topic, starts ?? []);
}

/** @param starts 0 where one is missing */
function isBeforeGrowth(
  { growths }: TopicImage,
  starts: readonly { readonly partition: number; readonly offset: number }[],
): boolean {
  const startOf = new Map(starts.map(({ partition, offset }) => [partition, offset]));
  const { ends = [] } = growths?.at(-1) ?? {};
  return ends.some((end, partition) => end < 0 || end > (startOf.get(partition) ?? 0));
}

/** No confirmation helps: whoever asks for compaction does not mean that deleted keys come back. */
const movedKeys = (name: string): Refusal =>
  refuse(
    'POLICY_VIOLATION',
    `${name} has records from before it got more partitions. Under compaction, no newer value or tombstone would remove those of the keys that have moved; copy it to a new topic, or wait until retention has deleted them`,
  );

const FOR_GOOD = '. That can delete existing records for good';

const keptIn = (context: Context, image: MetadataImage, { configs }: Pick<TopicImage, 'configs'>) =>
  keptBy(logConfigOf(image, configs, context.topicDefaults).config);

/** A deleted topic, or one whose leaders do not tell, counts as one with records. */
async function oneWithRecords(
  context: Context,
  losses: readonly Loss[],
): Promise<Loss | undefined> {
  const { clock, timers, caller } = context;
  const deadlineMs = clock.monotonicMs() + LEADER_WAIT_MS;
  let found: Loss | undefined;
  await mapLimited(losses, TOPICS_AT_A_TIME, async (loss) => {
    while (found === undefined) {
      const has = loss.isDeleted || (await hasRecords(context, loss.name));
      if (has === false) return;
      if (has || clock.monotonicMs() >= deadlineMs) found ??= loss;
      else await delay(RETRY_MS, timers, caller.signal);
    }
  });
  return found;
}

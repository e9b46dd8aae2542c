import { hash } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import type {
  BeginRestoreRequest,
  StandbyStep,
} from '../../../base/rpc/generated/varve/v1/backup.ts';
import {
  collidingTopic,
  type MetadataImage,
  type TopicImage,
  topicByName,
} from '../../../core/metadata/image.ts';
import type { Manifest } from '../manifest.ts';
import { sourceText } from '../restore/options.ts';
import type { TopicPlan } from '../restore/plan-topics.ts';
import { changesOf } from '../restore/validate.ts';
import { beginRequest } from '../restore/write-state.ts';
import { type Copy, copiesIn, extentOf, sourceOf } from './copy.ts';
import type { Match, WantedTopic } from './match.ts';

// Pure. After any of these steps the standby is in a state from which another run can go on.

/** By default, a deleted topic can be undeleted for this long. */
const ABSENT_MS = 24 * 3_600_000;
const ASIDE = /\.standby-[\w-]{22}$/;
const MAX_PREFIX = 218;
const KEEP_ALL = { 'retention.ms': '-1', 'retention.bytes': '-1' };

/** An original that was once promoted may have such a name itself, so the suffix is replaced. */
export const asideName = (name: string, id: string): string =>
  `${name.replace(ASIDE, '').slice(0, MAX_PREFIX)}.standby-${id}`;

/** Gives each topic without a current copy one to fill, and leaves the current ones as they are. */
export function prepareSteps(
  image: MetadataImage,
  { id }: Manifest,
  matches: readonly Match[],
): StandbyStep[] {
  const removals = replacedBy(matches, image).filter(({ isCurrent }) => !isCurrent);
  const fills = matches.flatMap(({ wanted, copy }) => {
    if (copy?.isCurrent) return [];
    const request = followRequest(wanted, false);
    if (copy !== undefined) return update(copy.topic, { ...request, name: copy.topic.name });
    const unique = hash('sha256', id + wanted.backup.topicId, 'base64url').slice(0, 22);
    const name = collidingTopic(image, wanted.name) ? asideName(wanted.name, unique) : wanted.name;
    return { topicId: '', topic: { ...request, name } };
  });
  return [...removals.map(remove), ...fills];
}

/**
 * Makes the matched copies the current ones. A promotion makes them the topics of an ordinary
 * restore that was interrupted.
 */
export function commitSteps(
  image: MetadataImage,
  manifest: Manifest,
  matches: readonly Required<Match>[],
  isPromotion: boolean,
): StandbyStep[] {
  const absent = absentFrom(manifest, image);
  // Two topics may have swapped their names.
  const renamed = matches.filter(({ wanted, copy }) => copy.topic.name !== wanted.name);
  const requestOf = (wanted: WantedTopic): BeginRestoreRequest =>
    isPromotion
      ? beginRequest(wanted, wanted, sourceText(manifest.id, wanted.backup.topicId, {}))
      : followRequest(wanted, true);
  return [
    ...replacedBy(matches, image).map(remove),
    ...absent.flatMap((copy) => (isPromotion ? endAbsent : keepAbsent)(copy, manifest)),
    ...renamed.flatMap(({ copy: { topic } }) => moveAside(topic, topic.restore!.source)),
    ...matches.flatMap(({ wanted, copy }) => update(copy.topic, requestOf(wanted))),
  ];
}

/** Gives the topics that an interrupted promotion has taken over the settings of this run. */
export function configSteps(image: MetadataImage, plans: readonly TopicPlan[]): StandbyStep[] {
  return plans.flatMap((plan) => {
    const topic = topicByName(image, plan.name);
    if (topic === undefined) return [];
    const { name, set, unset } = changesOf(plan);
    const kept = [...topic.configs].filter(([key]) => !unset.includes(key));
    const configs = { ...Object.fromEntries(kept), ...set };
    return update(topic, { ...asideRequest(topic, topic.restore!.source), name, configs });
  });
}

/** The copies of topics that a backup lacks. */
export function absentFrom({ topics }: Manifest, image: MetadataImage): Copy[] {
  const present = new Set<string>(topics.map(({ topicId }) => topicId));
  return copiesIn(image).filter(({ originalId }) => !present.has(originalId));
}

function replacedBy(matches: readonly Match[], image: MetadataImage): Copy[] {
  const originals = new Set<string>(matches.map(({ wanted }) => wanted.backup.topicId));
  const chosen = new Set(matches.map(({ copy }) => copy?.topic.topicId));
  return copiesIn(image).filter(
    ({ originalId, topic }) => originals.has(originalId) && !chosen.has(topic.topicId),
  );
}

/** A topic that is undeleted, or no longer excluded, need not be copied again. */
function keepAbsent(copy: Copy, manifest: Manifest): StandbyStep[] {
  const { timeMs } = manifest;
  const { topic, extents, absentSinceMs = timeMs } = copy;
  if (!isExcluded(copy, manifest) && timeMs - absentSinceMs > ABSENT_MS) return [remove(copy)];
  return moveAside(topic, sourceOf({ isCurrent: false, extents, absentSinceMs }));
}

export const isExcluded = ({ originalId }: Copy, { excluded = [] }: Manifest): boolean =>
  excluded.some(({ topicId }) => topicId === originalId);

/**
 * No backup may be left of an excluded topic, so a promotion opens its copy under another name. Nor
 * does one tell its retention, which the `--config` of any run may have replaced, so it gets none.
 */
function endAbsent(copy: Copy, manifest: Manifest): StandbyStep[] {
  if (!isExcluded(copy, manifest)) return [remove(copy)];
  const { topic, extents } = copy;
  const origins = topic.restore!.origins.map(({ topicId, ends }) => ({
    topicId,
    ends: ends.map((end, at) => Math.min(end, extents[at]!.end)),
  }));
  const request = asideRequest(topic, sourceOf({ isCurrent: false, extents }));
  return [
    {
      topicId: topic.topicId,
      topic: { ...request, origins, configs: { ...request.configs, ...KEEP_ALL } },
    },
  ];
}

function followRequest(wanted: WantedTopic, isCurrent: boolean): BeginRestoreRequest {
  // All records that the copy will ever get are the original's. With an end that moves, a broker
  // that knows an older one would erase the dead letters of later events.
  const limits = wanted.limits.map((limit) => ({ ...limit, wholeTo: Number.MAX_SAFE_INTEGER }));
  const source = sourceOf({ isCurrent, extents: wanted.histories.map(extentOf) });
  return beginRequest({ ...wanted, limits }, wanted, source);
}

const remove = ({ topic }: Copy): StandbyStep => ({ topicId: topic.topicId, topic: undefined });

const moveAside = (topic: TopicImage, source: string): StandbyStep[] =>
  update(topic, asideRequest(topic, source));

const asideRequest = (topic: TopicImage, source: string): BeginRestoreRequest => ({
  name: asideName(topic.name, topic.topicId),
  source,
  partitionCount: topic.partitions.length,
  replicationFactor: 0,
  configs: Object.fromEntries(topic.configs),
  origins: topic.restore!.origins,
  growths: [],
  leaderEpoch: 0,
});

function update(topic: TopicImage, request: BeginRestoreRequest): StandbyStep[] {
  const isSame =
    topic.name === request.name &&
    topic.restore!.source === request.source &&
    isDeepStrictEqual(Object.fromEntries(topic.configs), request.configs);
  return isSame ? [] : [{ topicId: topic.topicId, topic: request }];
}

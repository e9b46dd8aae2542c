import { counted } from '../../../base/model/quantities.ts';
import type { GroupOffsets } from '../../../core/group/group-state.ts';
import { topicByName } from '../../../core/metadata/image.ts';
import type { Facts, Warn } from './inspect-target.ts';
import { mayHaveHadCopies, relativesOf, topicsOnceNamed } from './live-topics.ts';
import { hasState, keepsName } from './options.ts';
import { offsetsBetween, type SelectedTopic } from './selection.ts';

export interface PlannedOffset {
  readonly topic: string;
  readonly partition: number;
  readonly offset: number;
  readonly metadata: string;
}

export interface GroupPlan {
  readonly group: string;
  /** Where its offsets come from. */
  readonly progress: 'backup' | 'cluster' | 'none';
  readonly offsets: readonly PlannedOffset[];
  /** The offsets behind those, and all of their topics' partitions in which it has none. */
  readonly lag: number;
  /** What an earlier run with other options has given it, and this one removes. */
  readonly staleOffsets: readonly PlannedOffset[];
}

/** A topic whose offsets also count in a selected one, up to `ends`. */
interface Counterpart {
  readonly topic: SelectedTopic;
  readonly ends: readonly number[];
}

export function planGroups(facts: Facts, warn: Warn): GroupPlan[] {
  const { options, saved, live, selection, cluster } = facts;
  const inBackup = new Map<string, Counterpart>();
  const inCluster = new Map<string, Counterpart>();
  const inBegun = new Map<string, Counterpart>();
  for (const topic of selection.topics) {
    const counterpart = { topic, ends: topic.limits.map(({ end }) => end) };
    inBackup.set(topic.backup.topicId, counterpart).set(`/${topic.name}`, counterpart);
    const begun = topicByName(cluster.image, topic.name);
    if (begun !== undefined && hasState(options)) inBegun.set(begun.topicId, counterpart);
    for (const { topic: other, ends } of options.topic ? relativesOf(cluster.image, topic) : [])
      if (other.deletion?.name === topic.name) inCluster.set(other.topicId, { topic, ends });
  }
  const ifRestored = `if ${options.topic} was restored before, `;
  // A purge takes the offsets with it, so nothing is left that could name those groups.
  const hadCopies = mayHaveHadCopies(cluster.image);
  if (options.topic !== undefined && keepsName(options) && (inCluster.size === 0 || hadCopies))
    warn(
      `${inCluster.size > 0 ? ifRestored : ''}the cluster may not know all groups of ${options.topic}; one that this plan does not name reads the restored records again or skips them, as its programs say`,
    );
  const lagOf = (offsets: ReadonlyMap<string, PlannedOffset>): number => {
    let lag = 0;
    for (const name of new Set(Array.from(offsets.values(), ({ topic }) => topic))) {
      const { topic, ends } = inBackup.get(`/${name}`)!;
      for (const [at, history] of topic.histories.entries())
        lag += offsetsBetween(history, offsets.get(`${name}/${at}`)?.offset ?? 0, ends[at]!);
    }
    return lag;
  };
  const namesakes = topicsOnceNamed(cluster.image, options.as ?? options.topic);
  const groups = [...new Set([...(saved?.groups.keys() ?? []), ...live.groups.keys()])].sort();
  return groups.flatMap((group): GroupPlan | [] => {
    const before = offsetsIn(saved?.groups.get(group), inBackup);
    const now = offsetsIn(live.groups.get(group), inCluster);
    const given = offsetsIn(live.groups.get(group), inBegun);
    const hasRead = [...(live.groups.get(group)?.values() ?? [])].some(({ topicId }) =>
      namesakes.some((each) => each.topicId === topicId),
    );
    if (before.size + given.size === 0 && !hasRead) return [];
    const isKept = options.keepsProgress && now.size > 0;
    const known = knownEnds(live.groups.get(group), inCluster);
    const chosen = isKept ? continued(now, before, known) : before;
    const staleOffsets = [...given].flatMap(([place, each]) => (chosen.has(place) ? [] : each));
    const advice =
      now.size > 0 && hasState(options) ? '; --keep-progress keeps its present offsets' : '';
    if (!hasState(options) || (before.size === 0 && !isKept)) {
      warn(
        `group ${group} gets no offsets, so it reads the restored records again or skips them, as its programs say${advice}`,
      );
      return { group, progress: 'none', offsets: [], lag: 0, staleOffsets };
    }
    let [repeated, skipped] = [0, 0];
    for (const [place, { offset }] of now) {
      const step = (chosen.get(place)?.offset ?? 0) - offset;
      repeated += Math.max(0, -step);
      skipped += Math.max(0, step);
    }
    if (repeated > 0) warn(`group ${group} goes back by ${counted(repeated, 'record')}${advice}`);
    if (skipped > 0 && !isKept)
      warn(`group ${group} goes forward by ${counted(skipped, 'record')}${advice}`);
    // Somebody may have deleted the offsets, so that the group reads everything once more.
    let passed = 0;
    for (const [place, { topic, partition, offset }] of inCluster.size > 0 ? chosen : [])
      if (!now.has(place))
        passed += offsetsBetween(inBackup.get(`/${topic}`)!.topic.histories[partition]!, 0, offset);
    if (passed > 0)
      warn(
        `group ${group} gets back offsets that the cluster no longer has, and skips the ${counted(passed, 'record')} before them; "varve group reset" takes it back`,
      );
    const offsets = [...chosen.values()];
    const mayHaveMissed = [...chosen].some(([place, { topic, partition, offset }]) => {
      const { histories, backup } = inBackup.get(`/${topic}`)!.topic;
      const { start } = histories[partition]!;
      // A group passes over deleted records. Only a backup that has them rules that out.
      const certain = start < backup.partitions[partition]!.start ? undefined : before.get(place);
      return offset > Math.max(start, certain?.offset ?? 0);
    });
    if (mayHaveMissed && !facts.isIntact)
      warn(
        `if records of ${options.topic} were deleted before group ${group} had read them, they come back, but it stays past them; "varve group reset" takes it back`,
      );
    const lag = lagOf(chosen);
    // Offsets prove that records were read, but never that they were not read in another copy.
    const gets = `group ${group} gets up to ${counted(lag, 'record')} that it may have read`;
    if (lag > 0 && (now.size === 0 || hadCopies))
      warn(now.size === 0 ? `${gets} after the backup` : `${ifRestored}${gets} in another copy`);
    return { group, progress: isKept ? 'cluster' : 'backup', offsets, lag, staleOffsets };
  });
}

/** How far the cluster can tell what a group has read of the one selected topic. */
function knownEnds(
  committed: GroupOffsets | undefined,
  counterparts: ReadonlyMap<string, Counterpart>,
): number[] {
  const known: number[] = [];
  for (const id of new Set(Array.from(committed?.values() ?? [], ({ topicId }) => topicId ?? '')))
    for (const [at, end] of counterparts.get(id)?.ends.entries() ?? [])
      known[at] = Math.max(known[at] ?? 0, end);
  return known;
}

/** An earlier restore may have had fewer records. Behind its end, the backup's offset counts. */
function continued(
  now: ReadonlyMap<string, PlannedOffset>,
  before: ReadonlyMap<string, PlannedOffset>,
  known: readonly number[],
): Map<string, PlannedOffset> {
  const offsets = new Map(now);
  for (const [place, saved] of before) {
    const offset = now.get(place)?.offset ?? 0;
    if (offset === known[saved.partition] && saved.offset > offset) offsets.set(place, saved);
  }
  return offsets;
}

/** @param counterparts by the id of the topic, or by `/NAME` for offsets that have no id */
function offsetsIn(
  committed: GroupOffsets | undefined,
  counterparts: ReadonlyMap<string, Counterpart>,
): Map<string, PlannedOffset> {
  const offsets = new Map<string, PlannedOffset>();
  for (const { partition: key, offset, metadata, topicId } of committed?.values() ?? []) {
    // An offset belongs to its id. Its key may have the name from before an undeletion.
    const counterpart = counterparts.get(topicId ?? `/${key.topic}`);
    const end = counterpart?.ends[key.partition];
    if (end === undefined) continue;
    const topic = counterpart!.topic.name;
    const place = `${topic}/${key.partition}`;
    const planned = { topic, partition: key.partition, offset: Math.min(offset, end), metadata };
    if (planned.offset >= (offsets.get(place)?.offset ?? planned.offset))
      offsets.set(place, planned);
  }
  return offsets;
}

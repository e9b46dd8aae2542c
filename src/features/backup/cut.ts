import { delay } from '../../base/env/abortable.ts';
import { backoffMs } from '../../base/env/backoff.ts';
import { randomId } from '../../base/env/random-id.ts';
import { backupMethods } from '../../base/rpc/api/services.ts';
import type { LedPartition, PartitionEnd } from '../../base/rpc/generated/varve/v1/backup.ts';
import { partsOf } from '../../client/cluster/leader-calls.ts';
import { VarveError } from '../../client/errors.ts';
import {
  COORDINATOR_TOPICS,
  hasReservedPrefix,
  type MetadataImage,
  SCHEDULED_TOPIC,
  type TopicImage,
  TRANSACTIONS_TOPIC,
  topicsByName,
} from '../../core/metadata/image.ts';
import { type Cluster, isPassing, type Snapshot, StaleError } from './cluster.ts';
import { folderOf } from './manifest.ts';

/** A hold is over by then. */
const CALL_MS = 5_000;
const MAX_VOID_CUTS = 5;
const BETWEEN_CUTS = { firstMs: 250, maxMs: 2_000 };

/** A partition and its leader. */
export interface Place {
  readonly topic: TopicImage;
  readonly led: LedPartition;
  readonly leader: number;
  /** For messages: `orders-0`. */
  readonly name: string;
  readonly folder: string;
}

export type CutPartition = Place & PartitionEnd;

/** A cluster at one moment: its metadata, and where each partition ends. */
export interface Cut extends Snapshot {
  readonly timeMs: number;
  /** The moment lies between `timeMs` and this time. */
  readonly cutEndMs: number;
  /** The partitions of groups, queues and schedules come first. */
  readonly partitions: readonly CutPartition[];
  /** Set if the partitions end at different moments: why the brokers could not fix one. */
  readonly whyLoose?: string;
}

/**
 * Notes where all partitions end. If the brokers cannot do that at one moment, the cut is loose:
 * they hold back only markers and scheduled records. The ends of the state then come first, so no
 * group or queue is ahead of its records.
 *
 * @param copiedTo where the copy of a partition ends so far
 * @param excluded the names of topics to leave out
 * @throws an error that `isPassing` if the cluster has changed meanwhile
 */
export async function takeCut(
  cluster: Cluster,
  copiedTo: (place: Place) => number,
  excluded: readonly string[] = [],
): Promise<Cut> {
  const { image } = await cluster.snapshot();
  const places = placesOf(image, excluded);
  const copied = places.filter(({ topic }) => topic.name !== TRANSACTIONS_TOPIC);
  const state = copied.filter(({ topic }) => COORDINATOR_TOPICS.has(topic.name));
  const data = copied.filter(({ topic }) => !COORDINATOR_TOPICS.has(topic.name));
  const findEnds = (some: readonly Place[], cutId = '') => endsOf(cluster, some, copiedTo, cutId);
  const moment = await fixMoment(cluster, places, excluded);
  const cut =
    'cutId' in moment
      ? { timeMs: moment.timeMs, partitions: await findEnds([...state, ...data], moment.cutId) }
      : await whileHeld(cluster, places, async () => ({
          whyLoose: moment.whyLoose,
          timeMs: cluster.env.clock.wallMs(),
          partitions: [...(await findEnds(state)), ...(await findEnds(data))],
        }));
  // A new coordinator has held nothing back, and a transaction may have written to a new partition.
  const snapshot = await cluster.snapshot();
  if (outlineOf(placesOf(snapshot.image, excluded), isHeld) !== outlineOf(places, isHeld))
    throw new StaleError('topics or coordinators keep changing');
  return { ...snapshot, ...cut, cutEndMs: cluster.env.clock.wallMs() };
}

/** Lets a broker drive the cut, so that no producer waits for this command or its link. */
async function fixMoment(
  cluster: Cluster,
  places: readonly Place[],
  excluded: readonly string[],
): Promise<{ cutId: string; timeMs: number } | { whyLoose: string }> {
  const { clock, random, timers } = cluster.env;
  const brokers = Array.from(
    Map.groupBy(places, ({ leader }) => leader),
    ([nodeId, own]) => ({
      nodeId,
      partitions: own.filter(isHeld).map(({ led }) => led),
    }),
  );
  for (let attempt = 1; ; attempt++) {
    const [cutId, timeMs] = [randomId(random), clock.wallMs()];
    // They take turns, as one may have a bad link to another.
    const driver = brokers[attempt % brokers.length];
    try {
      if (driver !== undefined)
        await cluster.call(driver.nodeId, backupMethods.takeCut, { cutId, brokers }, CALL_MS);
      return { cutId, timeMs };
    } catch (error) {
      // Commits that cannot be held would stop a loose cut, too.
      if (VarveError.is(error) && error.code === 'CONCURRENT_TRANSACTIONS') throw error;
      if (!isPassing(error)) throw error;
      if (attempt === MAX_VOID_CUTS) return { whyLoose: (error as Error).message };
    }
    await delay(backoffMs(BETWEEN_CUTS, attempt - 1, random), timers, cluster.signal);
    // With other leaders the count begins anew, so a failover makes no backup loose.
    if (outlineOf(placesOf((await cluster.snapshot()).image, excluded)) !== outlineOf(places))
      throw new StaleError('topics or leaders keep changing');
  }
}

/** The end of a message about a topic that stops a backup. */
export const excludeHint = ({ name }: TopicImage): string =>
  hasReservedPrefix(name) ? '' : `; --exclude ${name} backs up the other topics`;

const placesOf = (image: MetadataImage, excluded: readonly string[]): Place[] =>
  topicsByName(image)
    .filter(({ name, restore }) => restore?.isRunning !== true && !excluded.includes(name))
    .flatMap((topic) =>
      topic.partitions.map(({ leader, leaderEpoch }, partition) => {
        const { topicId } = topic;
        const name = `${topic.name}-${partition}`;
        if (leader === null) throw new StaleError(`${name} has no leader`);
        const led = { topicId, partition, leaderEpoch };
        return { topic, led, leader, name, folder: folderOf(topicId, partition) };
      }),
    );

const isHeld = ({ topic }: Place): boolean =>
  topic.name === TRANSACTIONS_TOPIC || topic.name === SCHEDULED_TOPIC;

const outlineOf = (places: readonly Place[], hasEpoch = (_: Place) => true): string =>
  places.map((place) => place.folder + (hasEpoch(place) ? place.led.leaderEpoch : '')).join();

async function whileHeld<T>(
  cluster: Cluster,
  places: readonly Place[],
  work: () => Promise<T>,
): Promise<T> {
  const holdId = randomId(cluster.env.random);
  const brokers = [...Map.groupBy(places.filter(isHeld), ({ leader }) => leader)];
  const holds = brokers.map(([nodeId, held]) => {
    const request = { holdId, partitions: held.map(({ led }) => led) };
    return cluster.call(nodeId, backupMethods.holdCommits, request, CALL_MS);
  });
  const working = Promise.all(holds).then(work);
  await Promise.allSettled([working]);
  const releases = await Promise.allSettled(
    brokers.map(async ([nodeId], at) => {
      await holds[at];
      return await cluster.call(nodeId, backupMethods.releaseCommits, { holdId }, CALL_MS);
    }),
  );
  const result = await working;
  if (releases.every((each) => each.status === 'fulfilled' && each.value.wasHeld)) return result;
  throw new StaleError('the brokers take too long to tell where their partitions end');
}

async function endsOf(
  cluster: Cluster,
  places: readonly Place[],
  copiedTo: (place: Place) => number,
  cutId: string,
): Promise<CutPartition[]> {
  const ends = new Map<Place, PartitionEnd>();
  const parts = [...Map.groupBy(places, ({ leader }) => leader).values()].flatMap(partsOf);
  await Promise.all(
    parts.map(async (part) => {
      const partitions = part.map((place) => ({ place: place.led, copiedTo: copiedTo(place) }));
      const { leader } = part[0]!;
      const response = await cluster.call(
        leader,
        backupMethods.findEnds,
        { partitions, cutId },
        CALL_MS,
      );
      for (const [at, place] of part.entries()) ends.set(place, response.partitions[at]!);
    }),
  );
  return places.map((place) => ({ ...place, ...ends.get(place)! }));
}

import type { Client } from '../../../src/client/api/client.ts';
import { VarveError } from '../../../src/client/errors.ts';
import type { Read, SimulatedTopic } from '../history.ts';
import { readToEnd } from './consuming.ts';
import { markPartitions } from './observing.ts';
import { answered, type Scene, sleep } from './scene.ts';

/** So many more reads outlast the time for which a node is cut off. */
const DOUBTS = 12;

interface Marks {
  readonly start: number;
  readonly end: number;
}

/**
 * Reads a whole topic, to which nothing is sent any more, and writes down what it holds. Again, if
 * retention has moved a start meanwhile, or a new leader has found more records to be safe. And
 * until no broker serves an older topic of that name any more.
 */
export async function readWhole(
  scene: Scene,
  client: Client,
  topic: SimulatedTopic,
  partitionCount: number,
): Promise<void> {
  const { history, env } = scene;
  // Each attempt begins at the start, so the checkers must take it for another reader.
  let attempts = 0;
  const read = () =>
    readToEnd(scene, client, topic, `last reader of ${topic.key} no. ${attempts++}`);
  let doubts = history.isCluster ? DOUBTS : 0;
  for (;;) {
    const before = await marksOf(scene, client, topic, partitionCount);
    const reads = await answered(scene, read).catch(noneIfOutOfRange);
    const after = await marksOf(scene, client, topic, partitionCount);
    const hasMoved = ({ start, end }: Marks, partition: number): boolean =>
      start !== after[partition]!.start || end !== after[partition]!.end;
    if (before.some(hasMoved) || isOfOlderTopic(reads, topic, after)) continue;
    if (endsTooEarly(scene, topic, after) && doubts-- > 0) {
      await sleep(scene, 10);
      continue;
    }
    for (const [partition, { start, end }] of after.entries()) {
      history.finalLogs.push({
        topic: topic.key,
        partition,
        startOffset: start,
        endOffset: end,
        wallMs: env.clock.wallMs(),
        reads: reads.filter((read) => read.partition === partition),
      });
    }
    return;
  }
}

/**
 * A deposed leader that is cut off still tells its old end. A loss shows in that the end stays
 * there.
 */
const endsTooEarly = ({ history }: Scene, { key }: SimulatedTopic, marks: Marks[]): boolean =>
  history.sends.some(
    (send) =>
      send.topic === key &&
      send.outcome === 'ok' &&
      history.isBinding(send) &&
      send.offset >= (marks[send.partition]?.end ?? Number.POSITIVE_INFINITY),
  );

/**
 * A node that is cut off still serves a deleted topic. An empty one shows only in that nothing is
 * read.
 */
function isOfOlderTopic(reads: Read[], topic: SimulatedTopic, marks: Marks[]): boolean {
  if (reads.length > 0) return reads.some((read) => read.topic !== topic.key);
  return topic.key !== topic.name && marks.some(({ start, end }) => end > start);
}

function noneIfOutOfRange(error: unknown): Read[] {
  if (VarveError.is(error) && error.code === 'OFFSET_OUT_OF_RANGE') return [];
  throw error;
}

async function marksOf(
  scene: Scene,
  client: Client,
  topic: SimulatedTopic,
  partitionCount: number,
): Promise<Marks[]> {
  const marks: Marks[] = [];
  for (let partition = 0; partition < partitionCount; partition++) {
    marks.push(await markPartitions(scene, client, topic, partition));
  }
  return marks;
}

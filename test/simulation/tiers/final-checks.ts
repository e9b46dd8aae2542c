import { garbageIn, textsIn } from './bucket-contents.ts';
import { describeEntry, EVENTS, JOBS, ORDERS } from './ledger.ts';
import { move, placementOf } from './operator.ts';
import { findByKey, findByTime, replay, work } from './readers.ts';
import type { Stage } from './stage.ts';

/** A write to the bucket that hangs takes a minute of this. */
const MAX_WAIT_MS = 80_000;
/** More than all jumps of clocks, the age at which a segment closes, and the delay of erasures. */
const LEAP_MS = 12 * 3_600_000;

/** What must come true when the faults and the load have ended. */
export async function checkAtRest(stage: Stage): Promise<void> {
  const { world, ledger, bucket, watch } = stage;
  const jobsLeft = () => ledger.stored(JOBS).filter(({ isWorked }) => !isWorked);
  await work(
    stage,
    (async () => {
      await eventually(stage, 'each job is worked', () => jobsLeft().map(describeEntry));
      await leapUntil(stage, 'retention goes on', () =>
        ledger
          .stored(JOBS)
          .filter(({ offset }) => offset! >= stage.startOf(JOBS))
          .map(describeEntry),
      );
    })(),
  );
  await leapUntil(stage, 'uploads and evictions catch up', () => [...behind(stage)]);
  stage.isAtRest = true;
  if (!stage.calls.counts.has('seeds')) await renewReplica(stage, EVENTS);
  await Promise.all([ORDERS, EVENTS].map((topic) => readFromEachReplica(stage, topic)));
  await leapUntil(stage, 'erased events leave the bucket', () =>
    textsIn(bucket).flatMap(([name, text]) =>
      ledger
        .entriesIn(text)
        .filter(({ isErased }) => isErased)
        .map((entry) => `${name} has ${describeEntry(entry)}`),
    ),
  );
  await eventually(stage, 'no garbage is left', () => garbageIn(bucket, watch.image));
  for (const topic of [ORDERS, EVENTS]) await replayAll(stage, topic);
  world.note(() => 'ALL IS CHECKED');
}

/** Waits until `look` finds nothing. */
async function eventually(
  stage: Stage,
  checker: string,
  look: () => string[] | Promise<string[]>,
): Promise<void> {
  const endMs = stage.world.nowMs + MAX_WAIT_MS;
  stage.world.note(() => `CHECK ${checker}`);
  for (; stage.violations.length === 0; await stage.pause(200)) {
    const [problem] = await look();
    if (problem === undefined) return;
    if (stage.world.nowMs > endMs) stage.report(checker, problem);
  }
}

/** A marker that comes late begins a segment, so one leap of the clocks may not be enough. */
function leapUntil(stage: Stage, checker: string, look: () => string[]): Promise<void> {
  const { world } = stage;
  let nextMs = world.nowMs;
  return eventually(stage, checker, () => {
    const problems = look();
    if (problems.length > 0 && world.nowMs >= nextMs) {
      world.cluster.scheduler.skippedMs += LEAP_MS;
      nextMs = world.nowMs + 8_000;
    }
    return problems;
  });
}

function* behind(stage: Stage): Generator<string> {
  for (const topic of [ORDERS, EVENTS, JOBS])
    for (const id of placementOf(stage, topic).replicas) {
      const replica = stage.replica(id, topic);
      const pointer = replica?.tierPointer();
      const name = `${topic} on node ${id}`;
      if (replica === undefined || pointer === undefined) {
        yield `${name} has no pointer`;
        continue;
      }
      const { logStartOffset, logEndOffset, sizeInBytes, segments, config } = replica.log;
      if (
        pointer.endOffset < logEndOffset ||
        (replica.isLed && pointer.startOffset !== logStartOffset)
      )
        yield `${name} has ${logStartOffset} to ${logEndOffset}, and ${JSON.stringify(pointer)}`;
      if (sizeInBytes - (segments[0]?.sizeInBytes ?? 0) > config.localRetentionBytes)
        yield `${name} keeps ${sizeInBytes} bytes in ${segments.length} segments`;
    }
}

function place(stage: Stage, topic: string, ids: readonly number[]): Promise<void> {
  return eventually(stage, 'each replica can lead', async () => {
    await move(stage, topic, ids);
    const { replicas, isr, leader } = placementOf(stage, topic);
    const isDone = `${replicas}` === `${ids}` && isr.length === ids.length && leader === ids[0];
    return isDone ? [] : [`${topic} has leader ${leader}, and ${isr} of ${ids} in sync`];
  });
}

/** For the seeds in whose storm no follower fell far enough behind. */
async function renewReplica(stage: Stage, topic: string): Promise<void> {
  const { replicas } = placementOf(stage, topic);
  await place(stage, topic, replicas.slice(0, -1));
  await stage.pause(500);
  await place(stage, topic, replicas);
}

async function readFromEachReplica(stage: Stage, topic: string): Promise<void> {
  const random = stage.world.scene.random.fork(`last reads of ${topic}`);
  const { replicas } = placementOf(stage, topic);
  const entries = stage.ledger.stored(topic).sort((a, b) => a.offset! - b.offset!);
  const newest = [...new Map(entries.map((entry) => [entry.key, entry])).values()];
  for (const id of replicas) {
    await place(stage, topic, [id, ...replicas.filter((other) => other !== id)]);
    if (stage.violations.length > 0) return;
    await Promise.all([
      replayAll(stage, topic),
      ...newest.map((entry) => findByKey(stage, entry)),
      topic === ORDERS && findByTime(stage, random.pick(entries)),
    ]);
  }
}

function replayAll(stage: Stage, topic: string): Promise<void> {
  return eventually(stage, 'a replay has all records', async () => {
    const end = await replay(stage, topic, stage.startOf(topic));
    return stage.ledger
      .stored(topic)
      .filter(({ offset, isErased }) => offset! >= end && !isErased)
      .map(describeEntry);
  });
}

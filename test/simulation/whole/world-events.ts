import { SCHEDULED_TOPIC, topicByName } from '../../../src/core/metadata/image.ts';
import { QUEUE_STATE_TOPIC } from '../../../src/core/metadata/queues.ts';
import { allDone, type Company, passing, WRITE_MS } from './company.ts';
import { scanDisks } from './disk-scan.ts';
import { CUSTOMERS, DAY_MS, REMINDERS } from './model.ts';
import { checkNightly, scheduleNightly } from './nightly.ts';
import { allPrograms, runProgram } from './programs.ts';
import { checkRetention } from './read-checks.ts';
import { erase, purge } from './topic-events.ts';

const JOURNAL_MS = 6_000;
const HOUR_MS = 3_600_000;
export const RESERVE_BYTES = 256 * 1024 * 1024;
/** How long a deleted topic can be undeleted. */
export const DELETED_MS = 29.5 * DAY_MS;

/** A step takes milliseconds, so the planned faults seldom fall into one. This crash does. */
export async function crashSoon(company: Company): Promise<void> {
  const { world, random } = company;
  await company.pause(random.below(100));
  const id = random.pick(world.ids);
  if (world.isHealed || !world.isAlive(id)) return;
  company.count('crashes aimed at a step');
  world.crash(id, random.pick(['process', 'power']));
  await company.pause(random.between(20, 1_500));
  if (!world.isAlive(id)) world.start(id);
}

/** Lets days pass. Then the erased and purged values must leave all disks. */
export async function passDays(company: Company, days: number): Promise<void> {
  const { model, world } = company;
  const { scheduler } = world.cluster;
  if (days >= 14)
    company.reach(
      'weeks pass',
      model.entries.filter(({ topic }) => topic.state !== 'purged'),
    );
  await scheduleNightly(company);
  // A purged record gets its tombstone within minutes, and compaction counts its day from then.
  scheduler.skippedMs += HOUR_MS;
  const findLeft = (): string[] => scanDisks(company).map(({ checker }) => checker);
  // Only after some seconds do the files of its log show what a record in the journal belongs to.
  if (findLeft().includes('purged bytes leave the journal')) await company.pause(JOURNAL_MS);
  const left = findLeft();
  if (left.includes('purged bytes leave the states of queues')) await letStatesBeSwept(company);
  if (left.some((checker) => checker.endsWith('schedules'))) await letSchedulesWork(company);
  scheduler.skippedMs += days * DAY_MS - HOUR_MS;
  const leapMs = model.nowMs();
  model.age();
  // Each regular check of the brokers gets a turn.
  await company.pause(1_200);
  // A pass that fails before and after the leap has failed for days, so it rests for five minutes.
  let restEndsMs = world.nowMs + 30_000;
  await company.eventually(() => {
    if (world.isHealed && world.nowMs > restEndsMs) {
      scheduler.skippedMs += 300_000;
      restEndsMs = Number.POSITIVE_INFINITY;
    }
    return scanDisks(company);
  });
  for (const topic of model.deleted) {
    if (model.nowMs() - topic.deletedMs! < DELETED_MS) continue;
    company.reach('purge', topic.entries);
    await company.until('deleted topics expire', () => !company.image.topics.has(topic.id));
    topic.state = 'purged';
  }
  await checkRetention(company);
  await checkNightly(company, leapMs);
}

/** A coordinator deletes the states of purged topics, with their errors, once a minute. */
async function letStatesBeSwept(company: Company): Promise<void> {
  const epochs = (): string =>
    `${topicByName(company.image, QUEUE_STATE_TOPIC)!.partitions.map((one) => one.leaderEpoch)}`;
  for (let calmSeconds = 0; calmSeconds < 62;) {
    const before = epochs();
    await company.pause(1_000);
    calmSeconds = company.world.isHealed && epochs() === before ? calmSeconds + 1 : 0;
  }
}

/** Waits until one leader of the schedules has been able to write for two seconds. */
function letSchedulesWork(company: Company): Promise<void> {
  const epoch = () => topicByName(company.image, SCHEDULED_TOPIC)!.partitions[0]!.leaderEpoch;
  return company.as('operator', (client) =>
    company.eventually(async () => {
      await using producer = client.producer({ deliveryTimeoutMs: WRITE_MS });
      const before = epoch();
      for (let left = 5; left > 0; left--) {
        await company.pause(500);
        await producer.cancel({ topic: REMINDERS, id: 'none' });
      }
      return epoch() === before
        ? []
        : [{ checker: 'leaders come to rest', problem: SCHEDULED_TOPIC }];
    }),
  );
}

/** All disks fall below their reserve. Whatever frees space must go on. */
export async function fillDisks(company: Company): Promise<void> {
  const { model, world, random } = company;
  // One disk may fill long enough before the others for its broker to be degraded.
  let fullIds: readonly number[] = [random.pick(world.ids)];
  const setSpace = (bytes: number): void => {
    for (const id of fullIds) world.cluster.node(id).machine.disk.faults.spaceLeft = bytes;
  };
  const whileFull = async (): Promise<void> => {
    const store = model.live(CUSTOMERS);
    if (store !== undefined && random.chance(0.5)) await erase(company, store);
    await Promise.all(allPrograms(company, false).map((one) => runProgram(company, one)));
    const change = { name: REMINDERS, set: { 'retention.bytes': random.between(1e6, 1e7) } };
    await company.change('operator', (client) =>
      client.admin().alterConfigs([change], { force: true }).then(allDone),
    );
    // The brokers may have done so already.
    for (const topic of model.deleted) await purge(company, topic);
  };
  company.isDiskFull = true;
  // A crash gives a disk its space back.
  const filling = (async () => {
    for (; company.isDiskFull; await company.pause(20)) setSpace(RESERVE_BYTES - 1024);
    setSpace(Number.POSITIVE_INFINITY);
  })();
  try {
    await company.pause(random.pick([0, 5_000]));
    fullIds = world.ids;
    await untilDisks(company, true);
    company.reach(
      'full disk',
      model.entries.filter(({ topic }) => topic.state !== 'purged'),
    );
    await whileFull();
  } finally {
    company.isDiskFull = false;
    await filling;
  }
  await untilDisks(company, false);
}

/** Writes until the cluster refuses records for want of space, or takes them again. */
function untilDisks(company: Company, areFull: boolean): Promise<void> {
  return company.as('operator', (client) =>
    company.eventually(async () => {
      await using producer = client.producer({ value: 'string', deliveryTimeoutMs: 300 });
      const problem = await producer.send({ topic: REMINDERS, value: 'filler' }).then(
        () => 'a record is stored',
        (error) => passing('DISK_FULL', 'OUTCOME_UNKNOWN')(error) ?? `${error}`,
      );
      const isSo = problem.includes(areFull ? 'log.disk.free.min.bytes' : 'a record is stored');
      return isSo ? [] : [{ checker: 'only a full disk refuses records', problem }];
    }),
  );
}

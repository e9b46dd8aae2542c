import type {
  FailedJob,
  Position,
} from '../../../src/base/rpc/generated/varve/records/v1/records.ts';
import type { Client } from '../../../src/client/api/client.ts';
import { ShareOutcome } from '../../../src/features/queues/broker/share/share-messages.ts';
import type { Violation } from '../checkers/all.ts';
import { textOf } from './caller.ts';
import { type CallingMember, type Running, startMembers, together } from './caller-members.ts';
import { checkOffsets } from './caller-reads.ts';
import { type Company, passing, readTopic, type User, violationsFor } from './company.ts';
import {
  describeEntry,
  type Entry,
  INVOICES,
  isMarker,
  type Name,
  type Progress,
  type QueueProgress,
  SHARED,
} from './model.ts';
import { drawStrings } from './serializers.ts';
import { startShareConsumer } from './share-member.ts';

export const GROUP = 'bank.audit';
export const PIPELINE = 'bank.billing';
const MEMBER = {
  topics: SHARED,
  from: 'earliest',
  onOutOfRange: 'earliest',
  sessionTimeoutMs: 3_000,
} as const;
/** A program may end with these when its topic is deleted or replaced. */
const endsProgram = passing('INCONSISTENT_TOPIC_ID', 'OUTCOME_UNKNOWN');

/** One run of a reader that keeps its position in the cluster. */
export interface Program {
  readonly user: User;
  start(client: Client): Running;
  /** A member of a group ends when one of its topics is missing. */
  readonly needs: readonly Name[];
  /** What it has yet to do. */
  lacks(client: Client): Promise<Violation[]>;
}

/** Runs a program during an event, and then until it has caught up. It restarts after a failure. */
export function runProgram(
  company: Company,
  program: Program,
  event?: Promise<unknown>,
): Promise<void> {
  return company.as(program.user, async (client) => {
    let running: Running | undefined;
    const start = (): void => {
      running = program.start(client);
      running.done
        .catch(async (error) => {
          company.note(`a program of the ${program.user} ends: ${error}`);
          endsProgram(error);
          await running?.close().catch(endsProgram);
          running = undefined;
        })
        .catch((error) => company.report([{ checker: 'programs go on', problem: `${error}` }]));
    };
    start();
    await event;
    await company.eventually(() => {
      if (!program.needs.every((name) => company.model.live(name))) return [];
      if (running === undefined) start();
      return program.lacks(client);
    });
    await running?.close().catch(endsProgram);
  });
}

/** Returns a check of each record that a run gets. What ends during the run may be under way. */
function deliveryCheck(company: Company, reader: string, { finished }: Progress) {
  const before = new Set(finished);
  const absent = company.model.topics.filter(({ state }) => state !== 'live');
  return (entry: Entry): void => {
    if (before.has(entry))
      company.report(violationsFor(`a ${reader} repeats no finished work`, [entry]));
    if (absent.includes(entry.topic) && entry.topic.state !== 'live')
      company.report(violationsFor(`a ${reader} reads no deleted topic`, [entry]));
  };
}

type Job = { key: string | null; value: string | null; offset: number; timestampMs: number };

export function worker(company: Company, queue: QueueProgress): Program {
  const { model } = company;
  const check = deliveryCheck(company, 'queue', queue);
  const erased = new Set(model.entries.filter((one) => one.erasedBy && !isMarker(one)));
  /** A worker may get a marker before `erase` has returned its offset. */
  const markers: Job[] = [];
  const noteMarkers = (): void => {
    for (const { key, offset, timestampMs } of markers) {
      // The time tells the markers of several stores of one name apart.
      const entry = model.entries.find(
        (one) => one.key === key && one.markerOffset === offset && one.timeMs >= timestampMs,
      );
      if (entry === undefined) continue;
      queue.delivered.add(entry);
      queue.handled.add(entry);
    }
  };
  const outcomeOf = (entry: Entry, earlier: Set<Entry>): 'accept' | 'retry' | 'reject' => {
    noteMarkers();
    if (erased.has(entry) && earlier.has(entry.erasedBy!))
      company.report(violationsFor('no worker gets an event after its marker', [entry]));
    if (!queue.takes(entry)) company.report(violationsFor('a filter holds', [entry]));
    if (queue.cured.has(entry)) return 'accept';
    check(entry);
    if (queue.dropped.has(entry))
      company.report(violationsFor('a dropped job never runs', [entry]));
    return entry.trouble === 'retry' && queue.delivered.has(entry)
      ? 'accept'
      : (entry.trouble ?? 'accept');
  };
  /** Notes a job, and decides on its outcome. A marker has no entry yet. */
  const begin = (job: Job, earlier = queue.delivered) => {
    const [entry] = model.entriesIn(job.value);
    if (entry === undefined) {
      company.note(`${queue.name}: the marker of ${job.key} at offset ${job.offset}`);
      markers.push(job);
      return undefined;
    }
    const outcome = outcomeOf(entry, earlier);
    company.note(`${queue.name}: ${outcome} ${describeEntry(entry)}`);
    queue.delivered.add(entry);
    if (outcome === 'accept') {
      queue.handled.add(entry);
      queue.redriven.delete(entry);
    }
    return { entry, outcome };
  };
  const startClient = (client: Client): Running => {
    const jobs = client.queue(queue.name, drawStrings(company));
    const done = jobs.run(async (job) => {
      const begun = begin(job);
      if (begun === undefined) return;
      try {
        if (begun.outcome === 'retry' && begun.entry.serial % 3 === 0) {
          company.count('postponed jobs');
          return await job.postpone({ delayMs: 50 });
        }
        if (begun.outcome === 'retry') return await job.retry({ delayMs: 50 });
        if (begun.outcome === 'reject') return await job.reject('it is wrong');
        await job.accept();
        queue.finished.add(begun.entry);
      } catch (error) {
        passing('JOB_LOST')(error);
      }
    });
    return { done, close: () => jobs.close() };
  };
  /** A repeat gets the answer of its first attempt, which other workers may have overtaken. */
  let beforeRequest = new Set<Entry>();
  const caller: CallingMember = {
    user: queue.team,
    call: 'take',
    subject: { queue: queue.name },
    refusals: [],
    onAsk() {
      noteMarkers();
      beforeRequest = new Set(queue.delivered);
    },
    work(jobs) {
      const failed: FailedJob[] = [];
      const finished: Entry[] = [];
      for (const { jobId, key, value, ...job } of jobs) {
        const begun = begin({ ...job, key: textOf(key), value: textOf(value) }, beforeRequest);
        if (begun === undefined) continue;
        const reject = begun.outcome === 'reject';
        if (begun.outcome === 'accept') finished.push(begun.entry);
        else failed.push({ jobId, error: 'it is wrong', delayMs: 50, reject });
      }
      return { failed, finished };
    },
    progress: queue,
  };
  const startShare = (): Running =>
    startShareConsumer(company, queue, () => {
      noteMarkers();
      const earlier = new Set(queue.delivered);
      return (job) => {
        const outcome = begin(job, earlier)?.outcome ?? 'accept';
        return ShareOutcome[outcome === 'retry' ? 'release' : outcome];
      };
    });
  return {
    user: queue.team,
    needs: [],
    start(client) {
      const all = [startMembers(company, () => startClient(client), caller)];
      if (company.drawsCaller(0.3)) all.push(startShare());
      return together(all);
    },
    async lacks(client) {
      const { waiting, running, retrying, obstacles, partitions } = await client
        .admin()
        .describeQueue(queue.name);
      if (waiting + running + retrying > 0 || partitions.some(({ startOffset }) => startOffset < 0))
        return [
          {
            checker: 'a queue drains',
            problem: `${queue.name}: ${JSON.stringify({ waiting, running, retrying, obstacles })}`,
          },
        ];
      const lost = await readDeadLetters(company, client, queue);
      noteMarkers();
      const owed = model
        .owed(queue.topics)
        .filter((one) => queue.takes(one) && !queue.handled.has(one));
      return [
        ...lost,
        ...violationsFor('every queue gets the marker', owed.filter(isMarker)),
        ...violationsFor(
          'a queue drops no job',
          owed.filter((one) => !isMarker(one)),
        ),
        ...violationsFor(
          'redriven jobs stay',
          [...queue.redriven].filter(({ state }) => state !== 'erased'),
        ),
      ];
    },
  };
}

/** Notes new dead letters. Only an erasure or a redrive may take the known ones. */
export async function readDeadLetters(
  { model }: Company,
  client: Client,
  queue: QueueProgress,
): Promise<Violation[]> {
  const records = await readTopic(client, `${queue.name}.dead-letters`);
  const letters = new Set(records.flatMap(({ value }) => model.entriesIn(value)));
  for (const entry of letters) {
    if (queue.cured.has(entry)) continue;
    queue.deadLetters.add(entry);
    queue.handled.add(entry);
  }
  const lost = [...queue.deadLetters].filter((one) => !letters.has(one) && one.state !== 'erased');
  return violationsFor('dead letters stay', lost);
}

/** Retention waits for no group, and the queue may give up an old record at any moment. */
const unfinished = ({ model }: Company, { finished }: Progress): Entry[] =>
  model.owed(SHARED).filter((one) => !isMarker(one) && !model.isOld(one) && !finished.has(one));

/** Half of the members have handlers that take time, so that records finish out of order. */
function drawWork(company: Company): () => Promise<void> | undefined {
  const { handlers: random } = company;
  if (random.chance(0.5)) return () => undefined;
  return () => {
    company.count('timed handlers');
    return company.pause(random.pick([1, 5, 20, 20, 150]));
  };
}

export function groupMember(company: Company): Program {
  const { model } = company;
  const check = deliveryCheck(company, 'group', model.group);
  const handle = (value: string | null, { partition, offset }: Position): Entry[] => {
    const entries = model.entriesIn(value);
    for (const entry of entries) {
      company.note(`the group gets ${describeEntry(entry)}`);
      check(entry);
      entry.place = { partition, offset };
      model.group.handled.add(entry);
    }
    return entries;
  };
  const startClient = (client: Client): Running => {
    const member = client.consumer({
      ...MEMBER,
      ...drawStrings(company),
      group: GROUP,
      commitIntervalMs: 100,
    });
    const work = drawWork(company);
    const done = member.run(async (record) => {
      handle(record.value, record);
      await work();
    });
    return { done, close: () => member.close() };
  };
  const caller: CallingMember = {
    user: 'bank',
    call: 'consume',
    subject: { group: GROUP, topics: SHARED, skipDeleted: true },
    refusals: ['INCONSISTENT_TOPIC_ID', 'UNKNOWN_TOPIC_OR_PARTITION'],
    work(records) {
      checkOffsets(company, records);
      return { failed: [], finished: records.flatMap((one) => handle(textOf(one.value), one)) };
    },
    progress: model.group,
  };
  return {
    user: 'bank',
    needs: SHARED,
    start: (client) => startMembers(company, () => startClient(client), caller),
    async lacks(client) {
      const unread = unfinished(company, model.group).filter(
        (one) => !model.group.handled.has(one),
      );
      if (unread.length > 0) return violationsFor('a group skips nothing', unread);
      const group = await client.admin().describeGroup(GROUP).catch(passing('GROUP_ID_NOT_FOUND'));
      for (const { topic, partition, offset } of group?.partitions ?? [])
        for (const entry of model.live(topic)?.entries ?? [])
          if (entry.place?.partition === partition && entry.place.offset < offset)
            model.group.finished.add(entry);
      const lacking = violationsFor('a group can commit', unfinished(company, model.group));
      return group?.members.length ? lacking : [{ checker: 'a member can join', problem: GROUP }];
    },
  };
}

/** An invoice has only the serial of its record: Varve does not erase what a program derives. */
export function pipeline(company: Company): Program {
  const { model } = company;
  const check = deliveryCheck(company, 'pipeline', model.pipeline);
  return {
    user: 'bank',
    needs: SHARED,
    start(client) {
      const options = {
        ...MEMBER,
        ...drawStrings(company),
        group: PIPELINE,
        transactionalId: PIPELINE,
      };
      const work = drawWork(company);
      const done = client.pipeline(options, async ({ value }, out) => {
        for (const entry of model.entriesIn(value)) {
          company.note(`the pipeline gets ${describeEntry(entry)}`);
          check(entry);
          out.send({ topic: INVOICES, value: `${entry.serial}` });
        }
        await work();
      });
      return { done, close: () => done.close() };
    },
    async lacks(client) {
      const invoices = await readTopic(client, INVOICES);
      const billed = invoices.map(({ value }) => model.entries[Number(value)]!);
      for (const entry of billed) model.pipeline.finished.add(entry);
      const twice = billed.filter((entry, at) => billed.indexOf(entry) < at);
      company.report(violationsFor('a pipeline bills once', twice));
      return violationsFor('a pipeline skips nothing', unfinished(company, model.pipeline));
    },
  };
}

/** The programs that have their rights now. */
export function allPrograms(company: Company, withPipeline = true): Program[] {
  const { queues, bank } = company.model;
  return [
    ...queues.map((queue) => worker(company, queue)),
    groupMember(company),
    ...(withPipeline ? [pipeline(company)] : []),
  ].filter(({ user }) => user !== 'bank' || bank === 'reader');
}

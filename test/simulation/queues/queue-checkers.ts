import { AcknowledgeType } from '../../../src/base/rpc/generated/varve/v1/queue.codec.ts';
import type { Violation } from '../checkers/all.ts';
import { CONTROL_CHECKERS } from './control-checkers.ts';
import {
  type Checker,
  explains,
  firstLives,
  idOf,
  isLast,
  isStored,
  mayBeFatal,
  mayDieWithWorker,
  nameOf,
  reaches,
  tellsOfLostWorker,
} from './deliveries.ts';
import {
  type Delivery,
  QUEUE,
  type QueueHistory,
  type SeenRecord,
  TOPIC,
} from './queue-history.ts';

const { accept, retry, postpone } = AcknowledgeType;
/** Clocks count whole milliseconds, and the history notes only larger changes of them. */
const CLOCK_ERROR_MS = 6;

const CHECKERS: Readonly<Record<string, Checker>> = {
  'no job is lost': noJobIsLost,
  'retention keeps unfinished jobs': ({ deleted }) =>
    deleted === 0 ? [] : [`the records of ${deleted} unfinished jobs were deleted`],
  'records are unchanged': recordsAreUnchanged,
  'a finished job does not return': finishedJobsDoNotReturn,
  'keys stay in order': keysStayInOrder,
  'the filter holds': (history) =>
    [...history.deliveries, ...history.listed]
      .filter(({ value }) => isFilteredOut(value, history))
      .map((job) => `${idOf(job)} is for others`),
  'attempts follow each other': attemptsFollowEachOther,
  'only failed attempts count': onlyFailuresCount,
  'a retry waits': retriesWait,
  'dead letters are deserved': lettersAreDeserved,
  'a dead letter is redriven once': lettersAreRedrivenOnce,
  'the client tells the truth': clientTellsTheTruth,
  ...CONTROL_CHECKERS,
};

export const queueViolationsOf = (history: QueueHistory): Violation[] =>
  Object.entries(CHECKERS).flatMap(([checker, check]) =>
    Array.from(check(history), (problem) => ({ checker, problem })),
  );

/** How often the checkers had something hard to judge. */
export function countsOf(history: QueueHistory): [string, number][] {
  const { runs, letters } = history;
  const accepted = new Map(runs.flatMap((run) => (run.acceptedStep ? [[idOf(run), run]] : [])));
  const late = runs.filter(
    (run) => !run.isRedriven && run.beganStep > (accepted.get(idOf(run))?.acceptedStep ?? Infinity),
  );
  const moved = [...storedPairs(history)].filter(
    ([one, next]) => one.outcome!.type === retry && one.host !== next.host,
  );
  const stored = history.deliveries.filter(isStored);
  const count = (is: (delivery: Delivery) => unknown): number => stored.filter(is).length;
  return [
    ['stored outcomes of reclaimed jobs', count(({ reclaims }) => reclaims)],
    ['postponed jobs', count(({ outcome }) => outcome!.type === postpone)],
    ['jobs that failed by an uncaught error', count(({ outcome }) => outcome!.crashed)],
    ['suspects that may run with others', count(({ maxSuspects }) => maxSuspects > 1)],
    ['jobs under a rate', count(() => history.rules.rate)],
    ['jobs under limits per key', count(() => history.rules.perKey)],
    ['jobs under a concurrency', count(() => history.rules.concurrency)],
    ['jobs of a lower priority', count(({ isRedriven }) => isRedriven && history.rules.priorities)],
    ['listed jobs with an error', history.listed.filter(({ lastError }) => lastError).length],
    ['results of requests', history.replies.filter(({ result }) => result).length],
    ['failures of requests', history.replies.filter(({ error }) => error).length],
    ['dead letters', letters.size],
    [
      'dead letters of lost workers',
      [...letters.values()].filter(({ error }) => tellsOfLostWorker(error)).length,
    ],
    ['deliveries by deposed leaders', [...lateDeliveries(history)].length],
    ['retries that returned from another broker', moved.length],
    [
      'jobs that followed their key from another broker',
      [...keyPairs(history)].filter(([one, next]) => one.at(-1)!.host !== next[0]!.host).length,
    ],
    ['runs after a confirmed accept', late.length],
  ];
}

/**
 * In the end a program has done each acknowledged job, and a broker has heard of it; or it is a
 * dead letter, or was dropped.
 */
function* noJobIsLost(history: QueueHistory): Iterable<string> {
  const { jobs, runs, deliveries, lastLetters } = history;
  if (lastLetters === undefined) return;
  const dead = idsOf(lastLetters);
  const done = idsOf(runs.filter(({ isDone }) => isDone));
  const accepted = idsOf(deliveries.filter(({ outcome }) => outcome?.type === accept));
  for (const { value, place } of jobs.values()) {
    if (isFilteredOut(value, history)) continue;
    if (place && history.dropJobs.some((drop) => reaches(drop, place))) continue;
    const id = place && idOf({ ...place, value });
    if (id !== undefined && !dead.has(id) && !(done.has(id) && accepted.has(id)))
      yield `${id} is neither accepted nor a dead letter`;
  }
}

/**
 * Jobs, dead letters and redriven jobs have the topic, key, headers and timestamp of the record
 * that was sent.
 */
function* recordsAreUnchanged({ jobs, runs, letters, listed }: QueueHistory): Iterable<string> {
  const describe = ({ topic, key, headers, timestampMs }: SeenRecord): string =>
    JSON.stringify({ topic, key, headers, timestampMs });
  for (const seen of [...runs, ...letters.values(), ...listed]) {
    const job = jobs.get(seen.value);
    const sent = job && describe({ ...seen, ...job, topic: TOPIC });
    if (describe(seen) !== sent)
      yield `${seen.value} is ${describe(seen)}, and was sent as ${sent}`;
  }
}

/**
 * Once a broker has confirmed the last outcome of a job, only a deposed leader sends it again. That
 * is another broker, and it can store no outcome. An accepted job becomes no dead letter.
 */
function* finishedJobsDoNotReturn(history: QueueHistory): Iterable<string> {
  for (const [last, late] of lateDeliveries(history)) {
    if (late.host === last.host || isStored(late))
      yield `${nameOf(late)} was sent after ${nameOf(last)} had finished it`;
  }
  const dead = idsOf([...history.letters.values(), ...history.deliveries.filter(isRedriven)]);
  for (const delivery of history.deliveries) {
    const isAccepted = isStored(delivery) && delivery.outcome!.type === accept;
    if (isAccepted && !delivery.isRedriven && dead.has(idOf(delivery)))
      yield `${nameOf(delivery)} was accepted, and is a dead letter, too`;
  }
}

/**
 * A job is sent only after the one before it with its key has ended. From then on no broker stores
 * an outcome of that one, and only a deposed leader sends it.
 */
function* keysStayInOrder(history: QueueHistory): Iterable<string> {
  for (const [before, [next]] of keyPairs(history)) {
    const { step } = next!.sent;
    const hasEnded =
      before.some(
        (each) =>
          (isLast(each, history.rules) && each.outcome!.received.step < step) ||
          (mayDieWithWorker(each, history.rules) && each.sent.step < step),
      ) || history.dropJobs.some((drop) => reaches(drop, before[0]!) && drop.askedStep < step);
    const goesOn = before.some(
      (each) =>
        (isStored(each) && each.outcome!.received.step > step) ||
        (each.host === next!.host && each.sent.step > step),
    );
    if (!hasEnded || goesOn) yield `${nameOf(next!)} has overtaken ${idOf(before[0]!)}`;
  }
}

/** In an ordered queue, the deliveries of each job with those of the next job of its key. */
function* keyPairs({ rules, deliveries }: QueueHistory): Iterable<[Delivery[], Delivery[]]> {
  if (rules.order !== 'key') return;
  const keyed = deliveries.filter(({ key, isRedriven }) => key !== null && !isRedriven);
  for (const ofKey of Map.groupBy(keyed, ({ key, partition }) => `${partition} ${key}`).values()) {
    const jobs = [...Map.groupBy(ofKey, idOf).values()].sort((a, b) => a[0]!.offset - b[0]!.offset);
    for (let at = 1; at < jobs.length; at++) yield [jobs[at - 1]!, jobs[at]!];
  }
}

const isFilteredOut = (value: string, { jobs, rules }: QueueHistory): boolean =>
  rules.filter.headers !== undefined && jobs.get(value)?.rule === 'is for others';

/** The deliveries whose outcomes were stored do not overlap. Only a postponement uses no attempt. */
function* attemptsFollowEachOther(history: QueueHistory): Iterable<string> {
  for (const [one, next] of storedPairs(history)) {
    const least = one.attempt + Number(one.outcome!.type !== postpone);
    const overlaps = (next.reclaims ?? next).sent.step < one.outcome!.received.step;
    if (overlaps || isLast(one, history.rules) || next.attempt < least)
      yield `the outcomes of both ${nameOf(one)} and ${nameOf(next)} were stored`;
  }
}

function* onlyFailuresCount({ deliveries }: QueueHistory): Iterable<string> {
  const failed = new Set<string>();
  for (const delivery of deliveries) {
    const { attempt, outcome, hasLostWorker } = delivery;
    const life = `${idOf(delivery)} ${delivery.isRedriven}`;
    if (attempt > 1 && !failed.has(`${life} ${attempt - 1}`))
      yield `${nameOf(delivery)} follows no attempt that has failed`;
    if (hasLostWorker || outcome?.type === retry) failed.add(`${life} ${attempt}`);
  }
}

/** It may return early only by as much as the brokers' times have differed meanwhile. */
function* retriesWait(history: QueueHistory): Iterable<string> {
  const { skews, retryJobs } = history;
  const { firstMs, maxMs } = history.rules.backoff;
  for (const [one, next] of storedPairs(history)) {
    const { received, delayMs, crashed } = one.outcome!;
    const { sent } = next.reclaims ?? next;
    const isRetried = retryJobs.some(
      (call) =>
        reaches(call, one) &&
        call.askedStep < sent.step &&
        (call.confirmedStep ?? Infinity) > received.step,
    );
    if (crashed || isRetried) continue;
    const leastMs = delayMs ?? Math.min(firstMs * 2 ** (one.attempt - 1), maxMs) / 2;
    const during = skews
      .slice(skews.findLastIndex(({ step }) => step <= received.step))
      .filter(({ step }) => step <= sent.step);
    const spreadMs =
      Math.max(...during.map(({ mostMs }) => mostMs)) -
      Math.min(...during.map(({ leastMs }) => leastMs));
    const waitedMs = sent.atMs - received.atMs;
    if (waitedMs + spreadMs + CLOCK_ERROR_MS < leastMs)
      yield `${nameOf(next)} was sent after ${waitedMs} of ${leastMs} ms`;
  }
}

/**
 * A dead letter names an attempt that was rejected, or that was the last and has failed. Only such
 * jobs are redriven.
 */
function* lettersAreDeserved({ deliveries, letters, rules }: QueueHistory): Iterable<string> {
  const fatal = Map.groupBy(
    deliveries.filter((each) => mayBeFatal(each, rules)),
    idOf,
  );
  for (const letter of letters.values()) {
    const { queue, attempts, error } = letter;
    const isCause = (each: Delivery): boolean => each.attempt === attempts && explains(each, error);
    if (queue !== QUEUE || !fatal.get(idOf(letter))?.some(isCause))
      yield `${idOf(letter)} is a dead letter of ${queue} after ${attempts} attempts: ${error}`;
  }
  for (const delivery of deliveries.filter(isRedriven))
    if (!fatal.has(idOf(delivery))) yield `${nameOf(delivery)} is redriven, and never died`;
}

function* lettersAreRedrivenOnce({ redrivenLetters }: QueueHistory): Iterable<string> {
  for (const [place, { length }] of Map.groupBy(redrivenLetters, (each) => each))
    if (length > 1) yield `the dead letter ${place} was redriven ${length} times`;
}

/** No delivery runs twice, and `accept()` resolves only after a broker has confirmed it. */
function* clientTellsTheTruth({ deliveries, runs }: QueueHistory): Iterable<string> {
  const byId = Map.groupBy(deliveries, idOf);
  for (const [id, own] of Map.groupBy(runs, idOf)) {
    const sent = byId.get(id) ?? [];
    const { length } = sent.filter(({ reclaims }) => !reclaims);
    // A worker sends its outcome again when it has reclaimed the job.
    const { size: accepts } = new Set(
      sent.flatMap((each) => (each.outcome?.type === accept ? (each.reclaims ?? each) : [])),
    );
    const confirmed = sent.filter((each) => isStored(each) && each.outcome!.type === accept);
    if (own.length > length) yield `${id} ran ${own.length} times in ${length} deliveries`;
    if (accepts > own.filter(({ isDone }) => isDone).length)
      yield `${id} was accepted more often than it was done`;
    for (const { acceptedStep } of own) {
      if (acceptedStep && !confirmed.some((each) => each.confirmed!.step < acceptedStep))
        yield `the accept of ${id} resolved without a confirmation`;
    }
  }
}

/** Each delivery whose outcome was stored, with the next such one of its job. */
function* storedPairs(history: QueueHistory): Iterable<readonly [Delivery, Delivery]> {
  for (const all of firstLives(history).values()) {
    const stored = all.filter(isStored);
    for (let at = 1; at < stored.length; at++) yield [stored[at - 1]!, stored[at]!];
  }
}

/** The delivery that has finished a job, with each one that was sent after its confirmation. */
function* lateDeliveries(history: QueueHistory): Iterable<readonly [Delivery, Delivery]> {
  for (const all of firstLives(history).values()) {
    const last = all.find((each) => isStored(each) && isLast(each, history.rules));
    if (last === undefined) continue;
    for (const late of all) if (late.sent.step > last.confirmed!.step) yield [last, late];
  }
}

const isRedriven = (delivery: Delivery): boolean => delivery.isRedriven;

const idsOf = (records: readonly SeenRecord[]): Set<string> => new Set(records.map(idOf));

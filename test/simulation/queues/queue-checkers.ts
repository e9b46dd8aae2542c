import { AcknowledgeType } from '../../../src/rpc/api/queue-service.ts';
import type { Violation } from '../checkers/all.ts';
import {
  type DeadLetter,
  type Delivery,
  QUEUE,
  type QueueHistory,
  type QueueRules,
  type SeenRecord,
  TOPIC,
} from './queue-history.ts';

const { accept, retry, reject, release } = AcknowledgeType;

type Checker = (history: QueueHistory) => Iterable<string>;

const CHECKERS: Readonly<Record<string, Checker>> = {
  'no job is lost': noJobIsLost,
  'retention keeps unfinished jobs': ({ deleted }) =>
    deleted === 0 ? [] : [`the records of ${deleted} unfinished jobs were deleted`],
  'records are unchanged': recordsAreUnchanged,
  'a finished job does not return': finishedJobsDoNotReturn,
  'keys stay in order': keysStayInOrder,
  'the filter holds': (history) =>
    history.deliveries
      .filter(({ value }) => isFilteredOut(value, history))
      .map((delivery) => `${nameOf(delivery)} is for others`),
  'attempts follow each other': attemptsFollowEachOther,
  'only failed attempts count': onlyFailuresCount,
  'a retry waits': retriesWait,
  'dead letters are deserved': lettersAreDeserved,
  'a dead letter is redriven once': lettersAreRedrivenOnce,
  'the client tells the truth': clientTellsTheTruth,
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
  return [
    ['dead letters', letters.size],
    ['dead letters of lost workers', [...letters.values()].filter(tellsOfLostWorker).length],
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
 * dead letter.
 */
function* noJobIsLost(history: QueueHistory): Iterable<string> {
  const { jobs, runs, deliveries, lastLetters } = history;
  if (lastLetters === undefined) return;
  const dead = idsOf(lastLetters);
  const done = idsOf(runs.filter(({ isDone }) => isDone));
  const accepted = idsOf(deliveries.filter(({ outcome }) => outcome?.type === accept));
  for (const { value, place } of jobs.values()) {
    if (isFilteredOut(value, history)) continue;
    const id = place && idOf({ ...place, value });
    if (id !== undefined && !dead.has(id) && !(done.has(id) && accepted.has(id)))
      yield `${id} is neither accepted nor a dead letter`;
  }
}

/**
 * Jobs, dead letters and redriven jobs have the topic, key, headers and timestamp of the record
 * that was sent.
 */
function* recordsAreUnchanged({ jobs, runs, letters }: QueueHistory): Iterable<string> {
  const describe = ({ topic, key, headers, timestampMs }: SeenRecord): string =>
    JSON.stringify({ topic, key, headers, timestampMs });
  for (const seen of [...runs, ...letters.values()]) {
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
    const hasEnded = before.some(
      (each) => isLast(each, history.rules) && (each.outcome?.received ?? each.sent).step < step,
    );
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

/** The deliveries whose outcomes were stored do not overlap, and their attempts rise. */
function* attemptsFollowEachOther(history: QueueHistory): Iterable<string> {
  for (const [one, next] of storedPairs(history)) {
    const overlaps = next.sent.step < one.outcome!.received.step;
    if (overlaps || isLast(one, history.rules) || next.attempt <= one.attempt)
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

/**
 * By the wall clocks of the broker that took the retry, and of the one that sends the job again.
 */
function* retriesWait(history: QueueHistory): Iterable<string> {
  const { firstMs, maxMs } = history.rules.backoff;
  for (const [one, next] of storedPairs(history)) {
    const { type, received, delayMs } = one.outcome!;
    if (type !== retry || next.attempt !== one.attempt + 1) continue;
    const leastMs = delayMs ?? Math.min(firstMs * 2 ** (one.attempt - 1), maxMs) / 2;
    const waitedMs = next.sent.wallMs - received.wallMs;
    if (waitedMs < leastMs && !hasJumped(history, next, received.step))
      yield `${nameOf(next)} was sent after ${waitedMs} of ${leastMs} ms`;
  }
}

/** A broker may find a job due, and send it after its clock has jumped back. */
const hasJumped = (
  { deliveries }: QueueHistory,
  { host, sent }: Delivery,
  since: number,
): boolean =>
  deliveries.findLast((each) => each.host === host && each.sent.step < since)?.sent.jumps !==
  sent.jumps;

/**
 * A dead letter names an attempt that was rejected, or that was the last and has failed. Only such
 * jobs are redriven.
 */
function* lettersAreDeserved({ deliveries, letters, rules }: QueueHistory): Iterable<string> {
  const fatal = Map.groupBy(
    deliveries.filter((each) => isFatal(each, rules)),
    idOf,
  );
  for (const letter of letters.values()) {
    const { queue, attempts, error } = letter;
    const explains = ({ attempt, outcome }: Delivery): boolean =>
      attempt === attempts && (outcome ? outcome.error === error : tellsOfLostWorker(letter));
    if (queue !== QUEUE || !fatal.get(idOf(letter))?.some(explains))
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
    const accepts = sent.filter(({ outcome }) => outcome?.type === accept).length;
    const confirmed = sent.filter((each) => isStored(each) && each.outcome!.type === accept);
    if (own.length > sent.length)
      yield `${id} ran ${own.length} times in ${sent.length} deliveries`;
    if (accepts > own.filter(({ isDone }) => isDone).length)
      yield `${id} was accepted more often than it was done`;
    for (const { acceptedStep } of own) {
      if (acceptedStep && !confirmed.some((each) => each.confirmed!.step < acceptedStep))
        yield `the accept of ${id} resolved without a confirmation`;
    }
  }
}

/** The deliveries of each job before any redrive. Redriven copies cannot be told apart. */
const firstLives = ({ deliveries }: QueueHistory): Iterable<Delivery[]> =>
  Map.groupBy(
    deliveries.filter((each) => !each.isRedriven),
    idOf,
  ).values();

/** Each delivery whose outcome was stored, with the next such one of its job. */
function* storedPairs(history: QueueHistory): Iterable<readonly [Delivery, Delivery]> {
  for (const all of firstLives(history)) {
    const stored = all.filter(isStored);
    for (let at = 1; at < stored.length; at++) yield [stored[at - 1]!, stored[at]!];
  }
}

/** The delivery that has finished a job, with each one that was sent after its confirmation. */
function* lateDeliveries(history: QueueHistory): Iterable<readonly [Delivery, Delivery]> {
  for (const all of firstLives(history)) {
    const last = all.find((each) => isStored(each) && isLast(each, history.rules));
    if (last === undefined) continue;
    for (const late of all) if (late.sent.step > last.confirmed!.step) yield [last, late];
  }
}

/** A release is confirmed without a save. */
const isStored = ({ confirmed, outcome }: Delivery): boolean =>
  confirmed !== undefined && outcome?.type !== release;

const isLast = (delivery: Delivery, rules: QueueRules): boolean =>
  delivery.outcome?.type === accept || isFatal(delivery, rules);

/** The first two lost workers only make a job a suspect. */
const isFatal = (
  { outcome, attempt, hasLostWorker }: Delivery,
  { attempts }: QueueRules,
): boolean =>
  outcome?.type === reject ||
  (attempt >= attempts && (outcome?.type === retry || (hasLostWorker === true && attempt > 2)));

const isRedriven = (delivery: Delivery): boolean => delivery.isRedriven;

const tellsOfLostWorker = ({ error }: DeadLetter): boolean =>
  /^the (connection to the worker has ended|worker was silent)/.test(error);

const idsOf = (records: readonly SeenRecord[]): Set<string> => new Set(records.map(idOf));

/**
 * A producer stores a record twice if retention has deleted the first one before the repeat comes.
 * Those are two jobs.
 */
const idOf = ({
  value,
  partition,
  offset,
}: Pick<SeenRecord, 'value' | 'partition' | 'offset'>): string =>
  `${value} (${partition}/${offset})`;

const nameOf = (delivery: Delivery): string =>
  `${idOf(delivery)} in attempt ${delivery.attempt} at ${delivery.host}`;

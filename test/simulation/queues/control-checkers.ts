import { AcknowledgeType } from '../../../src/base/rpc/generated/varve/v1/queue.codec.ts';
import {
  type Checker,
  explains,
  firstLives,
  idOf,
  isLast,
  isStored,
  nameOf,
  reaches,
  tenureOf,
} from './deliveries.ts';
import type { Delivery, QueueHistory } from './queue-history.ts';

/** How long a new leader keeps running jobs for their workers. */
const GRACE_MS = 5_000;
/** The slots of a leader that is out of reach count for 5 s, and it may fill them for 1 s. */
const COUNTED_MS = 4_000;
const RATE_WINDOW_MS = 2_000;
const BURST_MS = 80;

/** The checkers of locks, limits, steering and requests. */
export const CONTROL_CHECKERS: Readonly<Record<string, Checker>> = {
  'only its worker reclaims a job': ({ deliveries }) =>
    deliveries
      .filter(({ reclaims, worker }) => reclaims && reclaims.worker !== worker)
      .map((delivery) => `${nameOf(delivery)} went to ${delivery.worker}`),
  'a new leader keeps running jobs': leadersKeepRunningJobs,
  'a healthy worker keeps its job': ({ keptRuns }) =>
    [...Map.groupBy(keptRuns, idOf)].flatMap(([id, { length }]) =>
      length > 1 ? `${id} began ${length} times` : [],
    ),
  'suspects run in small groups': ({ deliveries }) =>
    deliveries.filter(({ isCrowded }) => isCrowded).map(nameOf),
  'a paused queue hands out no job': ({ deliveries }) =>
    deliveries.filter(({ isPaused }) => isPaused).map(nameOf),
  'the concurrency holds': ({ deliveries, rules }) =>
    concurrencyHolds(deliveries, rules.concurrency),
  'the limits per key hold': keyLimitsHold,
  'the rate holds': rateHolds,
  'a higher priority goes first': higherPriorityGoesFirst,
  'a dropped job does not begin': droppedJobsDoNotBegin,
  'a list has unfinished jobs and their errors': listsAreTrue,
  'a reply belongs to its request': repliesBelong,
};

/**
 * A lock is stored with any later outcome of its leader. The next leader that can store loads after
 * that, and then waits for the worker.
 */
function* leadersKeepRunningJobs(history: QueueHistory): Iterable<string> {
  const savedMs = new Map<number, number>();
  for (const each of history.deliveries) {
    if (!isStored(each) || each.reclaims || each.lockId === 0) continue;
    const tenure = tenureOf(each);
    savedMs.set(tenure, Math.max(savedMs.get(tenure) ?? 0, each.outcome!.received.atMs));
  }
  for (const all of firstLives(history).values()) {
    for (const [at, one] of all.entries()) {
      const [next, sinceMs] = [all[at + 1], savedMs.get(tenureOf(one)) ?? 0];
      if (one.outcome || one.hasLostWorker || one.released || one.reclaims) continue;
      if (sinceMs <= one.sent.atMs || !next || next.reclaims || !isStored(next)) continue;
      const waitedMs = next.sent.atMs - sinceMs;
      if (waitedMs < GRACE_MS - 1) yield `${nameOf(next)} was sent again after ${waitedMs} ms`;
    }
  }
}

/** A stored outcome shows that the queue has waited for it since the job was sent. */
function* concurrencyHolds(
  deliveries: readonly Delivery[],
  concurrency?: number,
): Iterable<string> {
  if (concurrency === undefined) return;
  // A worker may tell two leaders, and its job has ended when the first of them hears of it.
  const answered = deliveries.filter(({ outcome }) => outcome !== undefined);
  const spans = [...Map.groupBy(answered, (each) => each.reclaims ?? each)]
    .filter(([, own]) => own.some(isStored))
    .map(([first, own]) => ({
      first,
      endStep: Math.min(...own.map(({ outcome }) => outcome!.received.step)),
    }))
    .sort((a, b) => a.first.sent.step - b.first.sent.step);
  let held: typeof spans = [];
  for (const span of spans) {
    const { step, atMs } = span.first.sent;
    held = held.filter(
      ({ first, endStep }) => endStep > step && first.sent.atMs + COUNTED_MS > atMs,
    );
    if (held.push(span) > concurrency)
      yield `at ${atMs} ms workers hold ${held.map(({ first }) => nameOf(first)).join(', ')}`;
  }
}

/** They hold under each leader of a partition. A skipped or released job does not count. */
function* keyLimitsHold({ deliveries, rules: { perKey } }: QueueHistory): Iterable<string> {
  if (perKey === undefined) return;
  const { rate, concurrency } = perKey;
  const keyed = deliveries.filter(({ key, lockId, reclaims }) => key && lockId > 0 && !reclaims);
  for (const own of Map.groupBy(keyed, (each) => `${tenureOf(each)} ${each.key}`).values()) {
    yield* concurrencyHolds(own, concurrency ?? undefined);
    if (rate === null) continue;
    const begun = own.filter((each) => isStored(each) && !each.outcome!.skipped);
    // One more, as the clocks of the brokers drift.
    const most = (ms: number): number => 1 + rate.burst! + (ms * rate.jobs) / rate.perMs;
    for (const [at, last] of begun.entries())
      if (
        begun
          .slice(0, at)
          .some(({ sent }, from) => at + 1 - from > most(last.sent.atMs - sent.atMs))
      )
        yield `${nameOf(last)} exceeds the rate of ${last.key}`;
  }
}

/** A job that a worker gives back makes way for another. Each leader may hold one burst. */
function* rateHolds({ deliveries, rules: { rate } }: QueueHistory): Iterable<string> {
  if (rate === undefined) return;
  const perMs = rate.jobs / rate.perMs;
  const most = RATE_WINDOW_MS * perMs + 4 * (1 + BURST_MS * perMs);
  const begun = deliveries.filter((each) => isStored(each) && !each.reclaims);
  const releases = deliveries.flatMap(({ released }) => released?.atMs ?? []);
  let from = 0;
  for (const [at, { sent }] of begun.entries()) {
    const sinceMs = sent.atMs - RATE_WINDOW_MS;
    while (begun[from]!.sent.atMs < sinceMs) from++;
    const count = at + 1 - from;
    if (count <= most) continue;
    if (count > most + releases.filter((ms) => ms >= sinceMs && ms <= sent.atMs).length)
      return yield `${count} jobs began in the ${RATE_WINDOW_MS} ms before ${sent.atMs} ms`;
  }
}

/** A leader sends no redriven job while it has a stored job that it has never sent. */
function* higherPriorityGoesFirst(history: QueueHistory): Iterable<string> {
  const { rules, jobs } = history;
  if (rules.priorities === undefined || rules.order === 'key' || rules.perKey) return;
  const locked = history.deliveries.filter(({ lockId, reclaims }) => lockId > 0 && !reclaims);
  const tenures = Map.groupBy(locked, tenureOf);
  // A partition that waits for memory holds up no lower priority.
  const lower = locked.filter(({ isRedriven, lacksMemory }) => isRedriven && !lacksMemory);
  for (const [first] of firstLives(history).values()) {
    const { host, sent, value, offset } = first!;
    const { acknowledgedStep = Infinity, place } = jobs.get(value)!;
    const loadedStep = tenures.get(tenureOf(first!))?.[0]?.sent.step ?? Infinity;
    const sinceStep = Math.max(loadedStep, acknowledgedStep);
    // An earlier leader may have stored it, and this one may not know yet that it is safe.
    if (place?.offset !== offset || loadedStep > jobs.get(value)!.sentStep) continue;
    // The messages of one turn leave in the order of the workers, not in that of the jobs.
    const overtakes = (each: Delivery): boolean =>
      each.host === host && each.sent.step > sinceStep && each.sent.atMs < sent.atMs;
    for (const each of lower.filter(overtakes))
      yield `${nameOf(each)} has overtaken ${nameOf(first!)}`;
  }
}

/** Only a deposed leader may still send it. That is another broker, and it can store no outcome. */
function* droppedJobsDoNotBegin(history: QueueHistory): Iterable<string> {
  const deliveries = history.deliveries.filter(({ isRedriven }) => !isRedriven);
  for (const drop of history.dropJobs) {
    const { confirmedStep = Infinity, host } = drop;
    for (const each of deliveries)
      if (each.sent.step > confirmedStep && reaches(drop, each))
        if (each.host === host || isStored(each)) yield `${nameOf(each)} was dropped at ${host}`;
  }
}

/** A deposed leader may list what another broker has finished. */
function* listsAreTrue(history: QueueHistory): Iterable<string> {
  const lives = firstLives(history);
  for (const job of history.listed) {
    if (job.isRedriven) continue;
    const { host, askedStep, failures, lastError } = job;
    const all = lives.get(idOf(job)) ?? [];
    const knew = (at: string, step = Infinity): boolean => at === host && step < askedStep;
    const own = all.filter((each) => isStored(each) && knew(each.host, each.confirmed!.step));
    if (own.some(({ outcome }) => outcome!.type === AcknowledgeType.accept))
      yield `${idOf(job)} is listed after it was accepted`;
    if (history.dropJobs.some((drop) => reaches(drop, job) && knew(drop.host, drop.confirmedStep)))
      yield `${idOf(job)} is listed after it was dropped`;
    const failed = own.findLast(({ outcome }) => outcome!.type === AcknowledgeType.retry);
    if (failed && (failures < failed.attempt || lastError === ''))
      yield `${idOf(job)} is listed without the failure of attempt ${failed.attempt}`;
    if (lastError && !all.some((each) => each.attempt === failures && explains(each, lastError)))
      yield `${idOf(job)} is listed with an error that attempt ${failures} never had: ${lastError}`;
    if (job.state === 'JOB_STATE_RUNNING' && own.some((each) => isLast(each, history.rules)))
      yield `${idOf(job)} is listed as running after its end`;
  }
}

/** Results and the errors of handlers name their job. */
function* repliesBelong({ replies, runs }: QueueHistory): Iterable<string> {
  for (const { value, result, error } of replies) {
    const own = runs.filter((run) => run.value === value);
    const isRight =
      error === undefined
        ? result === `result of ${value}` && own.some(({ isDone }) => isDone)
        : own.length > 0 && (/request \d+/.exec(error)?.[0] ?? value) === value;
    if (!isRight) yield `${value} has got ${error ?? result}`;
  }
}

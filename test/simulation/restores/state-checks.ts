import type { Client } from '../../../src/client/api/client.ts';
import { passing, readTopic, STRINGS } from '../whole/company.ts';
import {
  describeRecord,
  GROUP,
  isSurelyIn,
  mayBeIn,
  NEVER,
  NEW_QUEUE,
  ORDERS,
  PARTITIONS,
  type Span,
} from './ledger.ts';
import { demand, demandWarning, type Outcome, responseOf } from './outcome.ts';
import { type Found, rangeOf } from './record-checks.ts';

export const NOW: Span = { fromMs: NEVER, toMs: NEVER };
const START: Span = { fromMs: 0, toMs: 0 };

/** By partition of the orders. */
export async function groupOffsets(client: Client): Promise<Map<number, number>> {
  const group = await client
    .admin()
    .describeGroup(GROUP)
    .catch((error) => {
      if (error.code !== 'GROUP_ID_NOT_FOUND') throw error;
    });
  const committed = group?.partitions.filter(
    ({ topic, offset }) => topic === ORDERS && offset >= 0,
  );
  return new Map(committed?.map(({ partition, offset }) => [partition, offset]));
}

export async function checkGroup(outcome: Outcome, found: Found): Promise<void> {
  const { company, client, ledger, options, plan, hasOriginal } = outcome;
  const offsets = await responseOf(company, () => groupOffsets(client));
  const planned = plan.groups.find(({ group }) => group === GROUP)?.offsets;
  const restored = options.keepsProgress !== false && hasOriginal ? NOW : found.span;
  for (let partition = 0; partition < PARTITIONS[ORDERS]; partition++) {
    const { end } = rangeOf(outcome, { topic: ORDERS, partition });
    const at = (span: Span) =>
      ledger.offsetsAt(partition, span).map((one) => one && Math.min(one, end));
    const offset = offsets.get(partition);
    const what = `${GROUP} has offset ${offset} in ${ORDERS}-${partition}`;
    const wanted = at(options.recordsOnly ? START : restored);
    demand(
      outcome,
      'offsets are as the plan says',
      offset === planned?.find((one) => one.partition === partition)?.offset,
      what,
    );
    demand(outcome, 'a group is where it was', wanted.includes(offset), `${what}, not ${wanted}`);
    const readTo = at(NOW)[0] ?? 0;
    const repeats = [...found.records].some(
      (one) =>
        one.topic === ORDERS &&
        one.partition === partition &&
        one.offset >= (offset ?? 0) &&
        one.offset < readTo,
    );
    // Nobody can name a group that neither the backup nor the cluster knows.
    const isKnown = hasOriginal || offsets.size > 0 || !at(found.span).includes(undefined);
    if (repeats && isKnown)
      demandWarning(
        outcome,
        offsets.size > 0 ? 'a group that repeats' : 'a group without offsets',
        `group ${GROUP}`,
        what,
      );
  }
}

/** All scheduled records must be due by now. */
export async function checkSchedules(outcome: Outcome, found: Found): Promise<void> {
  const { company, client, ledger, options, plan } = outcome;
  const { records: count = 0, uncertain = 0 } =
    plan.schedules.find(({ topic }) => topic === ORDERS) ?? {};
  let arrived: (string | null)[] = [];
  await company.eventually(async () => {
    const read = await readTopic(client, ORDERS);
    arrived = read
      .filter((one) => one.offset >= rangeOf(outcome, one).end)
      .map(({ value }) => value);
    const problem = `${count} were planned, and these came: ${arrived}`;
    return arrived.length === count
      ? []
      : [{ checker: 'scheduled records are as the plan says', problem }];
  });
  const { untilMs = NEVER } = options;
  const span = {
    fromMs: Math.min(found.span.fromMs, untilMs),
    toMs: Math.min(found.span.toMs, untilMs + 1),
  };
  const demandUnlessCompacted = (checker: string, isSo: boolean, value: string): void => {
    if (isSo || uncertain === 0) demand(outcome, checker, isSo, value);
    else demandWarning(outcome, 'compacted schedules', ORDERS, value);
  };
  for (const schedule of ledger.schedules) {
    const { value, end } = schedule;
    const delivery = ledger.records.get(value);
    const wasDelivered = delivery !== undefined && delivery.offset < rangeOf(outcome, delivery).end;
    const times = arrived.filter((one) => one === value).length;
    // One that waited at that time may come again if no backup has seen its delivery.
    const isOver = wasDelivered && (found.records.has(delivery) || isSurelyIn(delivery, span));
    demand(outcome, 'a scheduled record comes once', times + Number(isOver) <= 1, value);
    if (times > 0 && delivery)
      demandWarning(outcome, 'scheduled records that come again', ORDERS, value);
    if (wasDelivered) continue;
    const mayWait = mayBeIn(schedule, span) && !isSurelyIn(end, span) && !options.recordsOnly;
    demandUnlessCompacted('only records that waited are scheduled', times === 0 || mayWait, value);
    // The checks of the records see to one that had arrived by that time.
    const hadArrived = delivery && delivery.timestampMs <= (options.untilMs ?? 0);
    if (!isSurelyIn(schedule, span) || mayBeIn(end, span) || hadArrived) continue;
    if (!options.recordsOnly)
      demandUnlessCompacted('records that waited are scheduled', times > 0, value);
    else demandWarning(outcome, 'scheduled records left out', ORDERS, value);
  }
}

/** Where the manual says that a queue gets its progress from. */
function progressOf({ options, hasOriginal }: Outcome, queue: string) {
  if (options.topic === undefined) return options.recordsOnly ? 'start' : 'backup';
  if (queue === NEW_QUEUE) return hasOriginal ? 'cluster' : 'end';
  return hasOriginal && options.keepsProgress !== false ? 'cluster' : 'backup';
}

/** All jobs that were put off must be due by now. */
export async function checkQueue(outcome: Outcome, found: Found, queue: string): Promise<void> {
  const { company, ledger, plan } = outcome;
  const jobs = await drain(outcome, queue);
  const planned = plan.queues.find((one) => one.queue === queue && one.topic === ORDERS)!;
  const progress = progressOf(outcome, queue);
  company.count(`queues restored from the ${progress}`);
  const orders = [...found.records].filter(({ topic }) => topic === ORDERS);
  // The plan counts offsets, and some of them have no record.
  const gaps = plan.topics.find(({ name }) => name === ORDERS)!.records - orders.length;
  demand(
    outcome,
    'jobs are as the plan says',
    planned.progress === progress && jobs.size <= planned.jobs && jobs.size >= planned.jobs - gaps,
    `${jobs.size} jobs came for ${JSON.stringify(planned)}`,
  );
  const span = { start: START, backup: found.span, cluster: NOW, end: NOW }[progress];
  for (const order of orders) {
    const accept = ledger.accepts.get(queue)!.get(order.value);
    const what = `${describeRecord(order)} in ${queue}`;
    if (jobs.has(order.value)) {
      demand(outcome, 'finished jobs stay so', !isSurelyIn(accept, span), what);
      if (isSurelyIn(accept, NOW)) demandWarning(outcome, 'repeated jobs', `queue ${queue}`, what);
    } else if (!mayBeIn(accept, span)) {
      const isExplained = progress === 'end' || mayBeIn(ledger.deletionOf(order), span);
      demand(outcome, 'unfinished jobs come', isExplained, what);
      const harm = progress === 'end' ? 'skipped jobs' : 'jobs of deleted records';
      demandWarning(outcome, harm, `queue ${queue}`, what);
    }
  }
}

/** Works off a queue. Returns the jobs that stem from restored records. */
async function drain(outcome: Outcome, name: string): Promise<Set<string | null>> {
  const { company, client } = outcome;
  const values = new Set<string | null>();
  const queue = client.queue(name, STRINGS);
  void queue.run((job) => {
    if (job.offset < rangeOf(outcome, job).end) values.add(job.value);
  });
  await company.eventually(async () => {
    const { waiting, running, retrying, partitions } = await client.admin().describeQueue(name);
    // During a change of leader the description may lack a partition.
    const known = partitions.filter((one) => one.topic === ORDERS && one.startOffset >= 0);
    const isBusy = waiting + running + retrying > 0 || known.length < PARTITIONS[ORDERS];
    return isBusy
      ? [{ checker: 'a restored queue drains', problem: `${name}: ${JSON.stringify(partitions)}` }]
      : [];
  });
  await queue.close().catch(passing());
  return values;
}

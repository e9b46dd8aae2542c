import { readTopic } from '../whole/company.ts';
import { describeRecord, isSurelyIn, mayBeIn, type Span, TOPICS, type Written } from './ledger.ts';
import {
  demand,
  demandWarning,
  type Impact,
  isWarned,
  type Outcome,
  responseOf,
} from './outcome.ts';

/** The records that a restore has brought back, and the moment of its backup that they prove. */
export interface Found {
  readonly records: ReadonlySet<Written>;
  readonly span: Span;
}

/** The offsets that the plan gives to a partition of the original. */
export const rangeOf = (
  { plan, options }: Outcome,
  { topic, partition }: Pick<Written, 'topic' | 'partition'>,
) => plan.topics.find(({ name }) => name === (options.as ?? topic))!.partitions[partition]!;

export async function checkRecords(outcome: Outcome): Promise<Found> {
  const { ledger, options, plan } = outcome;
  const topics = options.topic === undefined ? TOPICS : [options.topic];
  const records = new Set<Written>();
  for (const topic of topics)
    for (const one of await readRestored(outcome, topic)) records.add(one);
  const missing = topics
    .flatMap((topic) => ledger.committed(topic))
    .filter((one) => ![one, ...ledger.successorsOf(one)].some((each) => records.has(each)));
  const backup = ledger.backups.get(plan.backup)!;
  if (backup.isLoose) demandWarning(outcome, 'a loose cut', plan.backup, plan.backup);
  for (const one of missing) {
    const isTorn = one.transaction?.records.some((each) => records.has(each));
    const mayBeGone = [
      ledger.deletionOf(one),
      ...(options.untilMs ? ledger.successorsOf(one) : []),
    ].some((call) => mayBeIn(call, backup));
    demand(outcome, 'transactions are whole', !isTorn || mayBeGone, describeRecord(one));
  }
  if (options.untilMs === undefined)
    return { records, span: checkMoment(outcome, records, missing) };
  checkTime(outcome, options.untilMs, records, missing);
  return { records, span: backup };
}

/** Only scheduled records may follow the end that the plan names. */
async function readRestored(outcome: Outcome, topic: string): Promise<Written[]> {
  const { company, client, ledger, options } = outcome;
  const read = await responseOf(company, () => readTopic(client, options.as ?? topic));
  const originals = ledger.committed(topic);
  return read.flatMap(({ partition, offset, key, value, timestampMs }) => {
    const { start, end } = rangeOf(outcome, { topic, partition });
    if (offset >= end && !options.as && ledger.schedules.some((one) => one.value === value))
      return [];
    const what = `${value} at offset ${offset} of ${topic}-${partition}`;
    const original = originals.find((one) => one.partition === partition && one.offset === offset);
    const isSame =
      original?.value === value && original.key === key && original.timestampMs === timestampMs;
    demand(outcome, 'a restored record is a committed one, in its place', isSame, what);
    demand(outcome, 'records are as the plan says', offset >= start && offset < end, what);
    return original ?? [];
  });
}

function checkMoment(
  outcome: Outcome,
  records: ReadonlySet<Written>,
  missing: readonly Written[],
): Span {
  const { ledger, options, plan, backups, company } = outcome;
  const backup = ledger.backups.get(plan.backup)!;
  demand(
    outcome,
    'a restore takes the wanted backup',
    plan.backup === (options.backup ?? backups.at(-1)),
    plan.backup,
  );
  const lastSentMs = Math.max(...Array.from(records, ({ sentMs }) => sentMs));
  const fromMs = Math.max(plan.asOfMs, lastSentMs);
  let { toMs } = backup;
  for (const one of records)
    demand(
      outcome,
      'deleted records stay so',
      !isSurelyIn(ledger.deletionOf(one), backup),
      describeRecord(one),
    );
  for (const one of missing) {
    const { start, end } = rangeOf(outcome, one);
    const what = `${describeRecord(one)} is missing`;
    if (one.offset < start && mayBeIn(ledger.deletionOf(one), backup)) continue;
    toMs = Math.min(toMs, one.knownMs);
    demand(outcome, 'a backup has all up to its time', one.knownMs >= plan.asOfMs, what);
    demand(
      outcome,
      'a backup keeps cause and effect',
      backup.isLoose || one.knownMs >= lastSentMs,
      what,
    );
    if (one.offset < end) {
      demand(outcome, 'records are as the plan says', one.transaction !== undefined, what);
      demandWarning(outcome, 'transactions left out', options.as ?? one.topic, what);
    } else if (outcome.hasOriginal) {
      demandWarning(outcome, 'records after the backup', one.topic, what);
    }
  }
  if (backup.isLoose) return backup;
  if (fromMs > backup.fromMs && toMs < backup.toMs) company.count('restored cuts amid writes');
  return { fromMs, toMs };
}

function checkTime(
  outcome: Outcome,
  untilMs: number,
  records: ReadonlySet<Written>,
  missing: readonly Written[],
): void {
  const { ledger, options } = outcome;
  const time = { fromMs: untilMs, toMs: untilMs + 1 };
  const spans = (options.backup ? [options.backup] : outcome.backups).map(
    (id) => ledger.backups.get(id)!,
  );
  const before = spans.findLast(({ fromMs }) => fromMs <= untilMs);
  const after = spans.find(({ fromMs }) => fromMs > untilMs);
  for (const one of records) {
    const [place, what] = [`${one.topic}-${one.partition}`, describeRecord(one)];
    if (after && isSurelyIn(ledger.deletionOf(one), time))
      demandWarning(outcome, 'revived records', place, what);
    if (one.timestampMs <= untilMs) continue;
    demand(outcome, 'a strict restore has no later record', !options.isStrict, what);
    demandWarning(outcome, 'later records kept', place, what);
  }
  for (const one of missing) {
    const mayBeGone = [ledger.deletionOf(one), ...ledger.successorsOf(one)].some((call) =>
      mayBeIn(call, time),
    );
    if (mayBeGone || !isSurelyIn(one, time)) continue;
    const what = `${describeRecord(one)} is missing`;
    if (before && after && before.toMs < untilMs && !options.isStrict)
      demand(
        outcome,
        'a time has all that the backup before it has',
        !isSurelyIn(one, before),
        what,
      );
    // Nothing tells the last record of a fast clock from one that was written later.
    if (one.timestampMs > untilMs) continue;
    const harms = causesOfLoss(outcome, one, spans.at(-1)!);
    demand(outcome, 'records are as the plan says', harms.length > 0, what);
    const cause = harms.find((each) => isWarned(outcome, ...each)) ?? harms[0];
    if (cause !== undefined) demandWarning(outcome, ...cause, what);
  }
}

/** What may have kept a record of that time out, and the name that its warning must have. */
function causesOfLoss(outcome: Outcome, one: Written, newest: Span): [Impact, string][] {
  const { ledger, options } = outcome;
  const place = `${one.topic}-${one.partition}`;
  const isBehind = one.offset >= rangeOf(outcome, one).end;
  const causes: [Impact, string][] = [];
  if (!isSurelyIn(one, newest)) causes.push(['records after the backup', one.topic]);
  if (mayBeIn(ledger.deletionOf(one), newest)) causes.push(['deleted records', place]);
  if (ledger.successorsOf(one).length > 0) causes.push(['compacted records', place]);
  if (isBehind) causes.push(['earlier records left out', place]);
  else if (one.transaction) causes.push(['transactions left out', options.as ?? one.topic]);
  return causes;
}

import type { Client } from '../../../src/client/api/client.ts';
import { topicByName } from '../../../src/core/metadata/image.ts';
import type { Violation } from '../checkers/all.ts';
import { follow, readKey } from './caller-reads.ts';
import { type Company, readTopic, STRINGS, violationsFor } from './company.ts';
import { besideYoungOrders } from './disk-scan.ts';
import {
  CUSTOMERS,
  type Entry,
  isMarker,
  KEYS,
  LIMITS,
  ORDERS,
  PRICES,
  type Topic,
  valueFor,
} from './model.ts';
import { readDeadLetters } from './programs.ts';
import { customersOf, historiesOf } from './writers.ts';

const SNAPSHOTS = `${CUSTOMERS}.snapshots`;

/** Reads these topics in every way, and holds the answers against the model. */
export async function checkReads(company: Company, topics: readonly Topic[]): Promise<void> {
  await company.as('shop', (client) =>
    Promise.all(
      topics.map(async (topic) => {
        await company.eventually(async () =>
          checkRecords(company, topic, await readTopic(client, topic.name)),
        );
        if (company.drawsCaller())
          await company.eventually(async () =>
            checkRecords(company, topic, await follow(company, topic)),
          );
        for (const key of KEYS) await company.insist(() => checkKey(company, client, topic, key));
      }),
    ),
  );
}

/** Reports what a consumer must never get. Returns what it lacks, as a new leader may lag. */
async function checkRecords(
  company: Company,
  topic: Topic,
  records: readonly { partition: number; value: string | null }[],
): Promise<Violation[]> {
  const { model } = company;
  const read = records.flatMap(({ value }) => model.entriesIn(value));
  const overtakenIn = (entries: readonly Entry[]): Entry[] =>
    entries
      .filter(({ wasScheduled }) => !wasScheduled)
      .filter((one, at, all) => at > 0 && one.serial < all[at - 1]!.serial);
  const overtaken = [...Map.groupBy(records, ({ partition }) => partition).values()].flatMap(
    (own) => overtakenIn(own.flatMap(({ value }) => model.entriesIn(value))),
  );
  const overtakenByKey = [...Map.groupBy(read, ({ key }) => key).values()].flatMap(overtakenIn);
  const missing = () =>
    model.owed([topic.name]).filter((one) => !isMarker(one) && !read.includes(one));
  // A job that has died holds retention no longer, and the model may not have seen its letter yet.
  if (missing().some((one) => model.isOld(one)))
    await company.as('operator', (operator) => readDeadLetters(company, operator, model.bankQueue));
  const owed = missing();
  const isUnwritten = ({ state }: Entry) => ['scheduled', 'aborted', 'cancelled'].includes(state);
  company.report([
    ...violationsFor(
      'a topic has only its own records',
      read.filter((one) => one.topic !== topic),
    ),
    ...violationsFor('nothing arrives early, cancelled or aborted', read.filter(isUnwritten)),
    ...violationsFor(
      'a record is stored once',
      read.filter((one, at) => read.indexOf(one) < at),
    ),
    ...violationsFor('a partition keeps the order of writes', overtaken),
    ...violationsFor('a key keeps the order of writes, also in a new partition', overtakenByKey),
  ]);
  if (owed.length > 0)
    return owed.flatMap((one) =>
      violationsFor(one.wasScheduled ? 'scheduled records arrive and stay' : 'records stay', [one]),
    );
  const gone = topic.entries.filter(
    (one) => !isUnwritten(one) && !isMarker(one) && !read.includes(one),
  );
  company.reach(topic.name === ORDERS ? 'retention' : 'compaction', gone);
  for (const entry of gone) entry.isGone = true;
  return [];
}

async function checkKey(
  company: Company,
  client: Client,
  topic: Topic,
  key: string,
): Promise<void> {
  const { model } = company;
  const entries = model.valuesOf(topic, key);
  const wanted = entries.map(valueFor).join('');
  const compare = (checker: string, found: string | null = ''): Violation[] =>
    found === wanted ? [] : [{ checker, problem: `${key} has "${found}", not "${wanted}"` }];
  if ((topic.name === PRICES || topic.name === CUSTOMERS) && company.drawsCaller(0.25))
    company.report(compare('Read has the values of a key', await readKey(company, topic, key)));
  if (topic.name === PRICES) {
    const { value } = await client.table(PRICES, STRINGS).get(key);
    company.report(compare('a table has the last value', value));
  } else if (topic.name === LIMITS) {
    // The marker of the last transaction may still be under way.
    await company.eventually(async () => {
      const [newest] = await client.findByKey(LIMITS, key, STRINGS);
      return compare('findByKey has the committed value', newest?.value);
    });
  } else if (topic.name === CUSTOMERS) {
    const events = await Array.fromAsync(client.eventStore(CUSTOMERS, STRINGS).read(key));
    const { state } = await customersOf(client).load(key);
    const { state: history } = await historiesOf(client).load(key);
    const versions = events.map(({ offset }) => offset);
    const saved = model.entriesIn((await client.table(SNAPSHOTS, STRINGS).get(key)).value);
    company.report([
      ...compare(
        'a store has the events since the marker',
        events.map(({ value }) => value).join(''),
      ),
      ...compare('an entity has the state of its events', state),
      ...compare(
        'an entity with a name has its events and their versions',
        history.map(({ event, version }, at) => (version === versions[at] ? event : '')).join(''),
      ),
      ...violationsFor(
        'a snapshot has only events of its store',
        saved.filter((one) => !entries.includes(one)),
      ),
      ...violationsFor(
        'snapshots stay',
        entries.filter((one) => one.isInSnapshot && !saved.includes(one)),
      ),
    ]);
    for (const entry of saved) entry.isInSnapshot = true;
  }
}

/** The metadata have each topic in the state that the model says. */
export function checkTopics({ model, image }: Company): Violation[] {
  const found = model.topics.flatMap(({ id, name, state }) => {
    const topic = image.topics.get(id);
    const actual = topic === undefined ? 'purged' : topic.deletion ? 'deleted' : 'live';
    const problem = `${name} (${id}) is ${actual}, not ${state}`;
    return actual === state ? [] : [{ checker: `a ${state} topic stays so`, problem }];
  });
  const hasTable = topicByName(image, SNAPSHOTS) !== undefined;
  if (hasTable !== (model.live(CUSTOMERS) !== undefined))
    found.push({
      checker: 'snapshots follow their store',
      problem: `${SNAPSHOTS} is ${hasTable ? 'left' : 'missing'}`,
    });
  return found;
}

/** If the queue holds no order, the old ones go. */
export async function checkRetention(company: Company): Promise<void> {
  const { model } = company;
  const old = model.live(ORDERS)?.entries.filter((entry) => model.isOld(entry)) ?? [];
  const isFree = (entry: Entry) => model.bank !== 'reader' || model.bankQueue.finished.has(entry);
  if (old.length === 0 || !old.every(isFree)) return;
  const checker = model.bank === 'reader' ? 'retention goes on' : 'a hold ends with its right';
  await company.as('shop', (client) =>
    company.eventually(async () => {
      const read = (await readTopic(client, ORDERS)).flatMap(({ value }) => model.entriesIn(value));
      const kept = besideYoungOrders(company);
      return violationsFor(
        checker,
        read.filter((entry) => old.includes(entry) && !kept.includes(entry)),
      );
    }),
  );
}

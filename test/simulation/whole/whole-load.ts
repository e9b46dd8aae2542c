import { partitionForKey } from '../../../src/base/codec/murmur2.ts';
import { partitionName } from '../../../src/base/model/ids.ts';
import type { Violation } from '../checkers/all.ts';
import type { ClusterLoad } from '../cluster/cluster-load.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import type { ReplicaCheck } from '../cluster/compare-replicas.ts';
import { serveShareSessions } from '../queues/share-wire.ts';
import { Company, Violated } from './company.ts';
import { hasWindow, repeatOrders } from './deduplicated-orders.ts';
import { uploadedEntries } from './disk-scan.ts';
import { checkJobs, dropJob, failJobs, pause, request } from './job-events.ts';
import {
  CUSTOMERS,
  INVOICES,
  isMarker,
  NAMES,
  ORDERS,
  type QueueProgress,
  SHARED,
  type Topic,
  valueFor,
} from './model.ts';
import { allPrograms, runProgram } from './programs.ts';
import { checkReads, checkTopics } from './read-checks.ts';
import {
  crowdDeleted,
  crowdSchedules,
  grant,
  redrive,
  reset,
  revoke,
  setUp,
} from './team-events.ts';
import { drawTiers } from './tiering.ts';
import { addPartition, create, erase, purge, remove, restore, undelete } from './topic-events.ts';
import { crashSoon, fillDisks, passDays } from './world-events.ts';
import { write } from './writers.ts';

export const STEPS = 14;

/** Something that may happen next. */
interface Step {
  readonly name: string;
  readonly run: () => Promise<unknown>;
  /** Programs may run during it. Otherwise they run after it. */
  readonly isUnderLoad: boolean;
}

/** All that is possible now, each as often as it is to be likely. */
function possibleSteps(company: Company): Step[] {
  const { model, random, image } = company;
  const steps: Step[] = [];
  const adder = (isUnderLoad: boolean) => (weight: number, name: string, run: Step['run']) =>
    steps.push(...Array<Step>(weight).fill({ name, run, isUnderLoad }));
  const [underLoad, atRest] = [adder(true), adder(false)];
  for (const name of NAMES) {
    const topic = model.live(name);
    const weight = SHARED.includes(name) ? 3 : 1;
    if (topic === undefined) {
      underLoad(6 * weight, `recreate ${name}`, () => create(company, name));
      continue;
    }
    if (model.deleted.length < 2)
      underLoad(2 * weight, `delete ${name}`, () => remove(company, topic));
    underLoad(1, `purge ${name}`, () => purge(company, topic));
    atRest(weight, `restore ${name}`, () => restore(company, topic));
    if (SHARED.includes(name)) atRest(1, `reset in ${name}`, () => reset(company, topic));
    for (const queue of model.queues)
      if (queue.topics.includes(name))
        atRest(1, `reset in ${name}`, () => reset(company, topic, queue));
    if (name === CUSTOMERS) underLoad(14, 'erase', () => erase(company, topic));
    if (name !== ORDERS) continue;
    if (image.topics.get(topic.id)!.partitions.length < 3 && !hasWindow(company, topic))
      underLoad(3, 'add a partition', () => addPartition(company, topic));
    if (model.bank !== 'deleted')
      underLoad(1, 'too many schedules', () => crowdSchedules(company, topic));
  }
  for (const topic of model.deleted) {
    underLoad(10, `undelete ${topic.name}`, () => undelete(company, topic));
    underLoad(2, `purge the deleted ${topic.name}`, () => purge(company, topic));
    if (model.bank !== 'deleted')
      underLoad(2, 'too many deleted topics', () => crowdDeleted(company));
  }
  for (const queue of model.queues)
    if (queue.deadLetters.size > 0)
      atRest(6, `redrive ${queue.name}`, () => redrive(company, queue));
  underLoad(1, 'requests', () => request(company));
  if (model.bank === 'reader') atRest(4, 'revoke', () => revoke(company));
  else if (SHARED.every((name) => model.live(name))) atRest(15, 'grant', () => grant(company));
  const days = random.pick([2, 20, 20]);
  atRest(10, `${days} days pass`, () => passDays(company, days));
  atRest(3, 'disks fill', () => fillDisks(company));
  return steps;
}

/** Two teams use all features on shared topics, while an operator does one thing after another. */
export class WholeLoad implements ClusterLoad {
  readonly compacted = new Map<string, ReplicaCheck>();
  /** The step that is under way. */
  busy: readonly string[] = ['setting up'];
  operations = 0;
  readonly checksHealth = true;
  readonly #company: Company;

  constructor(world: ClusterWorld, hasCallers: boolean) {
    this.#company = new Company(world, hasCallers);
    this.#company.tierConfigs = drawTiers(this.#company);
    serveShareSessions(world);
  }

  get acknowledged(): number {
    return this.#company.model.entries.length;
  }

  get lacking(): readonly string[] {
    return this.busy;
  }

  get #live(): Topic[] {
    return this.#company.model.topics.filter(({ state }) => state === 'live');
  }

  async run(): Promise<void> {
    const company = this.#company;
    const { random, model } = company;
    try {
      await this.#take({ name: 'set up', run: () => setUp(company), isUnderLoad: false }, 0);
      await this.#take(
        { name: 'write', run: () => write(company, this.#live), isUnderLoad: true },
        0.8,
      );
      for (; this.operations < STEPS; this.operations++) {
        await write(
          company,
          this.#live.filter(() => random.chance(0.25)),
        );
        await this.#steerJobs();
        if (random.chance(0.15)) void crashSoon(company);
        await this.#take(random.pick(possibleSteps(company)), 0.25);
      }
      // Whatever the last steps have broken shows only when time passes, and all programs run.
      const end = async (): Promise<void> => {
        await passDays(company, 12);
        for (const name of SHARED) if (!model.live(name)) await create(company, name);
        if (model.bank !== 'reader') await grant(company);
      };
      await this.#take({ name: 'the last days pass', run: end, isUnderLoad: false }, 1);
    } catch (error) {
      if (!(error instanceof Violated)) throw error;
    }
  }

  /** Each replica compacts for itself, but must keep what readers are owed. */
  async readAll(): Promise<void> {
    const { image, model } = this.#company;
    for (const { name: topic, partitions } of image.topics.values()) {
      if (topic === ORDERS || topic === INVOICES) continue;
      for (const partition of partitions.keys()) {
        const owed = model
          .owed([topic])
          .filter(
            (one) =>
              !isMarker(one) &&
              partitionForKey(Buffer.from(one.key), partitions.length) === partition,
          );
        this.compacted.set(partitionName({ topic, partition }), (records) =>
          owed
            .filter((one) => !uploadedEntries(this.#company).includes(one))
            .filter((one) => !records.some(({ value }) => value === valueFor(one)))
            .map(({ key }) => key),
        );
      }
    }
  }

  inspect(): string[] {
    return [];
  }

  violations(): Violation[] {
    return this.#company.violations;
  }

  counts(): Iterable<readonly [string, number]> {
    return this.#company.counts;
  }

  /** The queues whose teams have their rights. */
  get #queues(): QueueProgress[] {
    const { queues, bank } = this.#company.model;
    return queues.filter(({ team }) => team === 'shop' || bank === 'reader');
  }

  /** It takes no step's place, so that steps meet dropped and failed jobs. */
  async #steerJobs(): Promise<void> {
    const company = this.#company;
    const { random } = company;
    if (!random.chance(0.15)) return;
    const steer = random.pick([dropJob, dropJob, failJobs, failJobs, pause]);
    this.busy = [steer.name];
    company.note(`JOBS ${steer.name}`);
    await steer(company, random.pick(this.#queues));
  }

  /** @param share how likely each program is to run, and each topic to be read */
  async #take({ name, run, isUnderLoad }: Step, share: number): Promise<void> {
    const company = this.#company;
    const { random, world } = company;
    this.busy = [name];
    company.note(`STEP ${name}`);
    company.count(world.isHealed ? 'steps after the storm' : 'steps in the storm');
    if (!isUnderLoad) await run();
    // A leader that was deposed before a program starts could give it finished work.
    await company.spread();
    const programs = allPrograms(company).filter(() => random.chance(share));
    const event = isUnderLoad ? company.pause(random.below(60)).then(run) : undefined;
    await Promise.all([event, ...programs.map((one) => runProgram(company, one, event))]);
    company.report(checkTopics(company));
    await repeatOrders(company, company.model.live(ORDERS));
    if (random.chance(name === 'erase' ? 0.6 : 0.1))
      await checkJobs(company, random.pick(this.#queues));
    // The next step counts on the scheduled orders that are due to have arrived.
    await checkReads(
      company,
      this.#live.filter((topic) => topic.name === ORDERS || random.chance(share)),
    );
    if (company.violations.length > 0) throw new Violated();
  }
}

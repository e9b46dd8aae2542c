import { expect, test } from 'vitest';
import { silentLogger } from '../../src/base/telemetry/logger.ts';
import { TailChecks } from '../../src/core/replication/tail-checks.ts';
import { Scheduler } from '../simulation/env/scheduler.ts';
import { SimulatedRandom } from '../simulation/env/simulated-random.ts';
import { epochLog } from '../support/epoch-log.ts';
import { firstSeed } from '../support/property-seed.ts';

const SEEDS = 300;
const SELF = 1;
const OTHERS = [2, 3, 4];
/** After this long, one witness may be enough. */
const EXTRA_WAIT_MS = 2_900;

/**
 * A broker is elected for three partitions whose tails it has cut. The test plays the other brokers
 * and the controller. All logs of a partition are prefixes of each other, so their ends say
 * everything.
 */
class Election {
  readonly outcomes: string[] = [];
  readonly violations: string[] = [];
  /** The share of requests that get lost. */
  #loss;
  readonly #random;
  readonly #scheduler;
  readonly #checks;
  readonly #partitions;
  #brokers = new Map(
    [SELF, ...OTHERS].map((nodeId) => [nodeId, { nodeId, brokerEpoch: 1, state: 'unfenced' }]),
  );

  get unchecked() {
    return this.#partitions.filter((each) => this.#checks.unchecked.has(each));
  }

  constructor(random) {
    this.#random = random;
    this.#loss = random.pick([0, 0.3, 0.3, 1]);
    const scheduler = new Scheduler(random);
    this.#scheduler = scheduler;
    this.#checks = new TailChecks(SELF, {
      timers: { after: (ms, happen) => scheduler.after(ms, happen) },
      logger: silentLogger,
      background: (_, work) => work.catch((error) => this.violations.push(`${error}`)),
      logs: {},
      image: () => ({ brokers: this.#brokers }),
      logEnds: (nodeId, requests) => this.#call(() => this.#respond(nodeId, requests), []),
      handOver: (all) => this.#call(() => all.map((each) => this.#handOver(each))),
      passed: (partition) => this.#lead(partition),
    });
    this.#partitions = [0, 1, 2].map((partition) => ({
      topicId: 'id',
      topicPartition: { topic: 't', partition },
      follower: {},
      log: { corruption: null, flushedOffset: 0, ...epochLog('0'.repeat(random.below(8))) },
      ends: new Map(OTHERS.map((nodeId) => [nodeId, random.below(8)])),
      state: {
        leader: SELF,
        leaderEpoch: 0,
        replicas: [SELF, ...OTHERS],
        eligible: [],
        adding: [],
        isr: [SELF, ...OTHERS.filter(() => random.chance(0.6))],
      },
      isDecided: false,
    }));
  }

  async run() {
    this.#checks.unchecked.start(1, 0, () => {
      for (const partition of this.#partitions) this.#checks.unchecked.add(partition);
    });
    for (const partition of this.#partitions) this.#beginEpoch(partition);
    for (let step = 0; step < 30; step++) {
      const nodeId = this.#random.pick(OTHERS);
      if (this.#random.chance(0.4)) this.#empty(this.#random.pick(this.#partitions), nodeId);
      else this.#stopOrStart(nodeId);
      await this.#pass(this.#random.pick([0, 20, 150, 150, 150, 11_000]));
    }
    this.#loss = 0;
    for (const nodeId of OTHERS) if (!this.#isActive(nodeId)) this.#stopOrStart(nodeId);
    await this.#pass(2_000);
  }

  #pass(ms) {
    return this.#scheduler.run(this.#scheduler.nowMs + ms);
  }

  #beginEpoch(partition, changes = {}) {
    const { state } = partition;
    partition.state = { ...state, leaderEpoch: state.leaderEpoch + 1, ...changes };
    partition.sinceMs = this.#scheduler.nowMs;
    this.#checks.holdsBack(partition, partition.state);
  }

  /** A move or a refill takes the log of a replica. */
  #empty(partition, nodeId) {
    if (partition.isDecided) return;
    partition.ends.set(nodeId, 0);
    this.#beginEpoch(partition, { isr: partition.state.isr.filter((each) => each !== nodeId) });
  }

  /** A broker that starts may have cut its tails, too. */
  #stopOrStart(nodeId) {
    // The metadata are immutable.
    this.#brokers = new Map(this.#brokers);
    const broker = this.#brokers.get(nodeId);
    if (broker.state === 'unfenced') {
      this.#brokers.set(nodeId, { ...broker, state: 'fenced' });
      return;
    }
    for (const { ends } of this.#partitions)
      ends.set(nodeId, Math.max(0, ends.get(nodeId) - this.#random.below(3)));
    const brokerEpoch = broker.brokerEpoch + 1;
    this.#brokers.set(nodeId, { ...broker, state: 'unfenced', brokerEpoch });
  }

  /** The request and the answer each take their time, and the request may be lost. */
  async #call(serve, unanswered = undefined) {
    const travel = () =>
      new Promise((resolve) => this.#scheduler.after(this.#random.below(150), resolve));
    await travel();
    const response = this.#random.chance(this.#loss) ? unanswered : serve();
    await travel();
    return response;
  }

  #isActive(nodeId) {
    return this.#brokers.get(nodeId).state === 'unfenced';
  }

  #respond(nodeId, requests) {
    const isCurrent = ({ partition, end }) =>
      end.leaderEpoch === this.#partitions[partition].state.leaderEpoch;
    if (!this.#isActive(nodeId) || !requests.every(isCurrent)) return [];
    return requests.map(({ partition, end }) => {
      const nextOffset = this.#partitions[partition].ends.get(nodeId);
      const lastEpoch = nextOffset === 0 ? -1 : 0;
      return {
        nextOffset,
        lastEpoch,
        logStartOffset: 0,
        damaged: false,
        continues: nextOffset >= end.nextOffset,
      };
    });
  }

  #handOver({ partition: index, leaderEpoch, successor: { nodeId, brokerEpoch } }) {
    const partition = this.#partitions[index];
    if (partition.state.leaderEpoch !== leaderEpoch) return;
    if (!this.#isActive(nodeId) || this.#brokers.get(nodeId).brokerEpoch !== brokerEpoch) {
      this.#beginEpoch(partition);
      return;
    }
    if (partition.ends.get(nodeId) <= partition.log.logEndOffset)
      this.violations.push(`partition ${index} goes to broker ${nodeId}, whose log is no longer`);
    this.#decide(partition, 'handed over');
    this.#beginEpoch(partition, { leader: nodeId, isr: [nodeId, SELF] });
  }

  #lead(partition) {
    const { state, ends, log } = partition;
    const isLonger = (nodeId) => this.#isActive(nodeId) && ends.get(nodeId) > log.logEndOffset;
    const isOverdue = this.#scheduler.nowMs - partition.sinceMs >= EXTRA_WAIT_MS;
    if (!isOverdue && state.isr.some(isLonger))
      this.violations.push('the broker leads although a replica in sync and in service has more');
    const isWitness = (nodeId) => nodeId !== SELF && this.#isActive(nodeId) && !isLonger(nodeId);
    if (state.isr.length > 1 && !state.isr.some(isWitness))
      this.violations.push('the broker leads without a witness in service');
    this.#decide(partition, 'led');
  }

  #decide(partition, outcome) {
    partition.isDecided = true;
    this.outcomes.push(outcome);
  }
}

test('a broker with a cut tail leads or hands over without losing records that others have', async () => {
  const outcomes = [];
  for (let seed = firstSeed; seed < firstSeed + SEEDS; seed++) {
    const election = new Election(new SimulatedRandom(seed));
    await election.run();
    expect(election.violations, `seed ${seed}`).toEqual([]);
    expect([election.outcomes.length, election.unchecked], `seed ${seed}`).toEqual([3, []]);
    outcomes.push(...election.outcomes);
  }
  for (const outcome of ['led', 'handed over'])
    expect(outcomes.filter((each) => each === outcome).length, outcome).toBeGreaterThan(SEEDS / 2);
});

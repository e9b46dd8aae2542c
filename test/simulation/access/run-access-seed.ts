import type { Admin } from '../../../src/client/api/admin.ts';
import type { Client } from '../../../src/client/api/client.ts';
import { VarveError } from '../../../src/client/errors.ts';
import type { Violation } from '../checkers/all.ts';
import { textOf } from '../cluster/cluster-world.ts';
import type { SeedOutcome } from '../seed-suite.ts';
import { type AccessPlan, AccessWorld, IDS, STALENESS_MS, TOPIC } from './access-world.ts';

/** Clocks run at different rates, and a timer may be late. */
const SLACK_MS = 200;
/** How long a user goes on trying after its rights have ended. */
const LINGER_MS = 3 * STALENESS_MS;
const REFUSALS = [
  'TOPIC_AUTHORIZATION_FAILED',
  'CLUSTER_AUTHORIZATION_FAILED',
  'SASL_AUTHENTICATION_FAILED',
];

export interface AccessResult extends SeedOutcome {
  readonly counts: Map<string, number>;
}

/** A user that gets its rights once, and loses them for good. */
class Tenure {
  /** When the revocation was acknowledged. */
  revokedMs = Number.POSITIVE_INFINITY;
  /** When each node, having allowed the user, first refused it. */
  readonly refusedMs = new Map<number, number>();

  /** No call that begins later may succeed, at that node or at any. */
  endMs(id?: number): number {
    const refused = (id === undefined ? IDS : [id]).map(
      (each) => this.refusedMs.get(each) ?? Number.POSITIVE_INFINITY,
    );
    return Math.min(this.revokedMs + STALENESS_MS + SLACK_MS, Math.max(...refused));
  }
}

/**
 * Users get rights and lose them again, while nodes crash and are cut off. A revocation must hold
 * at each node from the time that it has shown it, and at all nodes after
 * `access.max.staleness.ms`.
 */
export async function runPlan(
  { seed, faults }: AccessPlan,
  print: ((line: string) => void) | null = null,
): Promise<AccessResult> {
  const world = new AccessWorld(seed, print);
  const { cluster } = world;
  const run = new AccessRun(world);
  await cluster.run(run.play(faults)).catch((error: unknown) => cluster.errors.push(error));
  const errors = cluster.errors.map((error) => ({ checker: 'no error', problem: textOf(error) }));
  const traceHash = cluster.scheduler.traceHash.toString(16);
  return { seed, violations: [...run.violations, ...errors], counts: run.counts, traceHash };
}

class AccessRun {
  readonly violations: Violation[] = [];
  readonly counts = new Map<string, number>();
  readonly #world: AccessWorld;
  readonly #gone: string[] = [];
  #admin!: Admin;

  constructor(world: AccessWorld) {
    this.#world = world;
  }

  async play(faults: AccessPlan['faults']): Promise<void> {
    const world = this.#world;
    await Promise.all(IDS.map((id) => world.start(id)));
    const root = await world.connect('admin');
    this.#admin = root.admin();
    await this.#admin.createTopic({ name: TOPIC, partitionCount: IDS.length });
    await this.#admin.alterBrokerConfigs({ set: { 'access.mode': 'enforce' } });
    await world.sleep(500);
    const actors = [
      this.#tellTime(root),
      this.#manage('a'),
      this.#manage('b'),
      ...IDS.map((id) => this.#intrude(id)),
    ];
    await world.storm(faults);
    world.isOver = true;
    await Promise.all(actors);
    await world.sleep(2 * STALENESS_MS);
    for (const id of IDS)
      for (const user of ['admin', ...this.#gone]) {
        const outcome = await world.probe(id, user);
        if (user === 'admin' ? outcome !== 'ok' : !REFUSALS.includes(outcome))
          this.#violate('the end', `in the end node ${id} answers ${user} with ${outcome}`);
      }
    await root.close();
  }

  /** Each record says when it was sent. */
  async #tellTime(root: Client): Promise<void> {
    const producer = root.producer({ value: 'string' });
    const sends = [];
    for (let count = 0; !this.#world.isOver; await this.#world.sleep(100))
      sends.push(
        producer.send({
          topic: TOPIC,
          partition: count++ % IDS.length,
          value: `${this.#world.nowMs}`,
        }),
      );
    await Promise.all(sends);
  }

  /**
   * A caller without a login, and one whose rights ended long ago, also try in the first moments of
   * a node.
   */
  async #intrude(id: number): Promise<void> {
    const world = this.#world;
    for (; !world.isOver; await world.sleep(world.cluster.node(id).server ? 300 : 20)) {
      const user =
        this.#gone.length > 0 && world.random.chance(0.5)
          ? world.random.pick(this.#gone)
          : undefined;
      if ((await world.probe(id, user)) === 'ok')
        this.#violate('no stranger', `node ${id} lets in ${user ?? 'a stranger'}`);
    }
  }

  async #manage(prefix: string): Promise<void> {
    const [world, admin] = [this.#world, this.#admin];
    const change = (work: () => Promise<unknown>, done = '') =>
      world.patiently(
        () => work().catch((error) => (error.code === done ? undefined : Promise.reject(error))),
        ['OUTCOME_UNKNOWN'],
      );
    for (let serial = 0; !world.isOver; serial++) {
      const user = `${prefix}${serial}`;
      const tenure = new Tenure();
      const grant = {
        user,
        producer: TOPIC,
        consumer: world.random.pick([TOPIC, `${TOPIC}*`, '*']),
      };
      await change(() => admin.createUser(user, user), 'DUPLICATE_RESOURCE');
      const grantedAtOnce = await admin.grant(grant).then(
        () => true,
        () => false,
      );
      await change(() => admin.grant(grant));
      await world.sleep(300);
      const using = Promise.all([
        this.#use(user, tenure),
        ...IDS.map((id) => this.#probe(id, user, tenure)),
      ]);
      await world.sleep(world.random.between(500, 3_000));
      // A grant without an answer may still be made, also after a later revocation.
      const way = world.random.pick([
        ...(grantedAtOnce ? ['revoke', 'revoke'] : []),
        'deny',
        'delete',
      ]);
      if (way === 'revoke') await change(() => admin.revoke(grant));
      else if (way === 'deny')
        await change(() => admin.grant({ user, deny: true, operation: 'All', topic: '*' }));
      else await change(() => admin.deleteUser(user), 'RESOURCE_NOT_FOUND');
      tenure.revokedMs = world.nowMs;
      world.note(`${user} has lost its rights by ${way}`);
      this.#count(way);
      await using;
      this.#gone.push(user);
    }
  }

  async #probe(id: number, user: string, tenure: Tenure): Promise<void> {
    const world = this.#world;
    for (
      let wasAllowed = false;
      world.nowMs < tenure.revokedMs + LINGER_MS;
      await world.sleep(150)
    ) {
      const beganMs = world.nowMs;
      const outcome = await world.probe(id, user);
      this.#count(
        outcome === 'ok' && beganMs > tenure.revokedMs ? 'ok after the revocation' : outcome,
      );
      if (outcome === 'ok' && beganMs > tenure.endMs(id))
        this.#violate('revocation of calls', `node ${id} allows ${user} at ${beganMs}`);
      wasAllowed ||= outcome === 'ok';
      if (wasAllowed && REFUSALS.includes(outcome) && !tenure.refusedMs.has(id))
        tenure.refusedMs.set(id, world.nowMs);
    }
  }

  /** Reads and writes through streams that are open when the rights end. */
  async #use(user: string, tenure: Tenure): Promise<void> {
    const world = this.#world;
    const refused = (error: unknown): undefined => {
      if (
        !VarveError.is(error) ||
        !(error.retriable || [...REFUSALS, 'OUTCOME_UNKNOWN'].includes(error.code))
      )
        throw error;
      if (REFUSALS.includes(error.code)) this.#count('clients that were told of their refusal');
    };
    const client = await world.connect(user).catch(refused);
    if (client === undefined) return;
    const consumer = client.consumer({ topics: [TOPIC], from: 'latest', value: 'string' });
    const reading = (async () => {
      for await (const { value } of consumer) {
        this.#count('records read');
        if (Number(value) > tenure.endMs())
          this.#violate('revocation of readers', `${user} reads a record of ${value}`);
      }
    })().catch(refused);
    const producer = client.producer({ value: 'string', deliveryTimeoutMs: 3_000 });
    for (let count = 0; world.nowMs < tenure.revokedMs + LINGER_MS; await world.sleep(200)) {
      const beganMs = world.nowMs;
      const sent = await producer
        .send({ topic: TOPIC, partition: count++ % IDS.length, value: '0' })
        .catch(refused);
      if (sent !== undefined && beganMs > tenure.endMs())
        this.#violate('revocation of writers', `${user} writes at ${beganMs}`);
    }
    await client.close().catch(refused);
    await reading;
  }

  #violate(checker: string, problem: string): void {
    this.violations.push({ checker, problem });
  }

  #count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }
}

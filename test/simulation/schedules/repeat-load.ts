import type { Client } from '../../../src/client/api/client.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { answered, type Scene, sleep } from '../actors/scene.ts';
import type { Violation } from '../checkers/all.ts';
import { type Series, tickViolationsOf } from './tick-checkers.ts';

const RULES = [
  { periodMs: 1_000, rule: { everyMs: 1_000 } },
  { periodMs: 1_700, rule: { everyMs: 1_700 } },
  { periodMs: 1_000, rule: { cron: '* * * * * *' } },
  { periodMs: 2_000, rule: { cron: '*/2 * * * * *', timeZone: 'Asia/Kolkata' } },
] as const;

/** Instances of a service that keep giving the same repeating records, and some that are cancelled. */
export class RepeatLoad {
  readonly #scene: Scene;
  readonly #topic: string;
  readonly #series = new Map<string, Series>();
  readonly #problems: Violation[] = [];

  constructor(scene: Scene, topic: string) {
    this.#scene = scene;
    this.#topic = topic;
  }

  async run(client: Client): Promise<void> {
    await Promise.all([
      this.#keepStarting(client, 120_000),
      this.#keepStarting(client, 2_000),
      this.#keepCancelling(client),
    ]);
  }

  arrived({ id, tickMs }: { id: string; tickMs: number }): void {
    this.#series.get(id)!.ticks.push({ tickMs, seenMs: this.#scene.env.clock.wallMs() });
  }

  /** On the healed cluster: each record that stands is listed, and ticks once more. Then all end. */
  async finish(client: Client, pause: (ms: number) => Promise<void>): Promise<void> {
    const topic = this.#topic;
    const open = [...this.#series].filter(([, { cancelledMs }]) => cancelledMs === undefined);
    const standing = open.filter(([id, { storedMs }]) => id.startsWith('standing') && storedMs);
    const counts = standing.map(([, { ticks }]) => ticks.length);
    const silent = () => standing.filter(([, { ticks }], at) => ticks.length === counts[at]);
    for (let waits = 0; silent().length > 0 && waits < 300; waits++) await pause(500);
    for (const [id] of silent()) this.#problems.push({ checker: 'ticks go on', problem: id });
    const page = await answered(this.#scene, (options) =>
      client.admin().listSchedules(topic, options),
    );
    for (const [id, { cancelledMs }] of this.#series) {
      const times = page.schedules.filter((each) => each.id === id).length;
      if (
        cancelledMs === undefined ? standing.some(([own]) => own === id) && times !== 1 : times > 0
      )
        this.#problems.push({
          checker: 'a list has what repeats',
          problem: `${id}, ${times} times`,
        });
    }
    await using producer = client.producer();
    for (const [id, series] of open) {
      while (!(await isAcknowledged(producer.cancel({ topic, id })))) await pause(500);
      series.cancelledMs = this.#scene.env.clock.wallMs();
    }
  }

  violations(slackMs: number): Violation[] {
    const ofTicks = [...this.#series].flatMap(([id, each]) => tickViolationsOf(id, each, slackMs));
    return [...this.#problems, ...ofTicks];
  }

  counts(): (readonly [string, number])[] {
    const steps = [...this.#series.values()].flatMap(({ ticks, periodMs }) =>
      ticks.slice(1).map(({ tickMs }, at) => (tickMs - ticks[at]!.tickMs) / periodMs),
    );
    return [
      ['ticks that followed the one before', steps.filter((step) => step === 1).length],
      ['ticks that stood for several', steps.filter((step) => step > 1).length],
    ];
  }

  async #keepStarting(client: Client, deliveryTimeoutMs: number): Promise<void> {
    const random = this.#scene.random.fork(`instance ${deliveryTimeoutMs}`);
    await using producer = client.producer({ deliveryTimeoutMs });
    while (!this.#scene.isOver()) {
      const kind = random.below(RULES.length);
      await this.#give(producer, `standing ${kind}`, kind);
      await sleep(this.#scene, random.between(1, 200));
    }
  }

  async #keepCancelling(client: Client): Promise<void> {
    const random = this.#scene.random.fork('cancellations');
    await using producer = client.producer();
    for (let serial = 0; !this.#scene.isOver(); serial++) {
      const id = `brief ${serial}`;
      await this.#give(producer, id, random.below(RULES.length));
      await sleep(this.#scene, random.between(500, 2_500) / this.#scene.ease);
      if (await isAcknowledged(producer.cancel({ topic: this.#topic, id })))
        this.#series.get(id)!.cancelledMs = this.#scene.env.clock.wallMs();
    }
  }

  async #give(producer: ReturnType<Client['producer']>, id: string, kind: number): Promise<void> {
    const { periodMs, rule } = RULES[kind]!;
    if (!this.#series.has(id)) this.#series.set(id, { periodMs, ticks: [] });
    const record = { topic: this.#topic, id, key: Buffer.from(id), ...rule };
    if (await isAcknowledged(producer.schedule(record)))
      this.#series.get(id)!.storedMs ??= this.#scene.env.clock.wallMs();
  }
}

const isAcknowledged = (call: Promise<unknown>): Promise<boolean> =>
  call.then(
    () => true,
    (error) => {
      if (VarveError.is(error) && (error.retriable || error.code === 'OUTCOME_UNKNOWN'))
        return false;
      throw error;
    },
  );

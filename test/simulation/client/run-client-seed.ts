import { partitionName } from '../../../src/base/model/ids.ts';
import { hostOf } from '../../support/server-cluster.ts';
import type { SeedOutcome } from '../seed-suite.ts';
import type { ClientFault, ClientPlan } from './client-plan.ts';
import { ClientWorld, NODES, Process } from './client-world.ts';
import { ProjectionProgram } from './projection-program.ts';
import { checkPromises } from './promises.ts';
import { replayInStorm } from './replay-program.ts';
import { GROUP, WorkerProgram } from './worker-program.ts';
import { Writer } from './writer.ts';

export interface ClientResult extends SeedOutcome {
  readonly counts: ReadonlyMap<string, number>;
}

/** Virtual time after the faults, in which all has to end. */
const MAX_WAIT_MS = 120_000;
/** In which the last member has to catch up. */
const CATCH_UP_MS = 30_000;

/**
 * One seed: programs under faults, then a calm member that finishes the rest, then the checkers.
 */
export async function runPlan(
  plan: ClientPlan,
  print: ((line: string) => void) | null = null,
): Promise<ClientResult> {
  // The scheduler waits for promise reactions only if it is called from one, and a worker's message
  // is none.
  await Promise.resolve();
  const world = new ClientWorld(plan, print);
  const { cluster, history } = world;
  const hang = world.sleep(plan.stormMs + MAX_WAIT_MS).then(() => {
    throw new Error('a program has not ended');
  });
  const violations = await cluster.run(Promise.race([new Storm(world).run(), hang])).then(
    () => checkPromises(history, plan),
    (error) => [
      { checker: 'programs end without a surprise', problem: `${error?.stack ?? error}` },
    ],
  );
  for (const error of cluster.errors)
    violations.push({ checker: 'no node fails', problem: `${error}` });
  history.counts
    .set('records written', history.written.length)
    .set('records begun', history.works.length);
  return {
    seed: plan.seed,
    violations,
    traceHash: `${cluster.scheduler.traceHash}`,
    counts: history.counts,
  };
}

export const voidReason = ({ counts }: ClientResult): string | null =>
  counts.get('records written')! < 20 ? 'fewer than 20 records were written' : null;

class Storm {
  readonly #world: ClientWorld;
  readonly #writer: Writer;
  /** The newest life in each of the three places for a worker. */
  readonly #workers: { readonly process: Process; readonly program: WorkerProgram }[] = [];
  /** A node or worker has one fault at a time. */
  readonly #hit = new Set<string>();

  constructor(world: ClientWorld) {
    this.#world = world;
    this.#writer = new Writer(world);
  }

  async run(): Promise<void> {
    const world = this.#world;
    await Promise.all(NODES.map((id) => world.startNode(id)));
    await this.#writer.prepare();
    const projection = new ProjectionProgram(world);
    await Promise.all([
      ...[0, 1, 2].map((place) => this.#keepWorker(place)),
      ...world.plan.faults.map((fault) => world.sleep(fault.atMs).then(() => this.#strike(fault))),
      ...[this.#writer.write(), projection.runInStorm(), replayInStorm(world)],
      world.sleep(world.plan.stormMs).then(() => {
        world.isOver = true;
      }),
    ]);
    world.note('the storm is over');
    await Promise.all([this.#finishGroup(), projection.finish()]);
    await this.#noteKept();
  }

  async #keepWorker(place: number): Promise<void> {
    const world = this.#world;
    const random = world.random.fork(`place ${place}`);
    const machine = world.machine(`worker ${place}`);
    for (let life = 1; !world.isOver; life++) {
      const process = new Process(world, machine, `127.0.1.${place + 1}`);
      const program = new WorkerProgram(world, process, `${'ABC'[place]}${life}`);
      this.#workers[place] = { process, program };
      await process.live(() =>
        program.run(() =>
          process.sleep(random.pick([300, 1_500, 5_000]) * (random.below(100) / 100 + 0.5)),
        ),
      );
      await world.sleep(random.pick([1, 100, 1_500]));
    }
  }

  async #strike({ kind, target, forMs }: ClientFault): Promise<void> {
    const world = this.#world;
    const isOfNode = ['node crash', 'power cut', 'frozen node', 'node cut off'].includes(kind);
    const victim = isOfNode ? 'a node' : `worker ${target}`;
    if (this.#hit.has(victim)) return;
    this.#hit.add(victim);
    world.note(`FAULT ${kind} of ${target} for ${forMs} ms`);
    world.history.count(`fault ${kind}`);
    if (isOfNode) await this.#strikeNode(kind, NODES[target]!, forMs);
    else if (kind === 'records deleted' || kind === 'partition added' || kind === 'topic added')
      this.#writer.change(kind);
    else await this.#strikeWorker(kind, target, forMs);
    this.#hit.delete(victim);
  }

  async #strikeNode(kind: ClientFault['kind'], id: number, forMs: number): Promise<void> {
    const world = this.#world;
    if (kind === 'node cut off') return await this.#cutOff(id, forMs);
    const { machine } = world.cluster.node(id);
    if (kind === 'frozen node') machine.pause();
    else world.cluster.crash(id, kind === 'power cut' ? 'power' : 'process');
    await world.sleep(forMs);
    if (kind === 'frozen node') machine.resume();
    else await world.startNode(id);
  }

  /**
   * Clients still reach the node. It takes twice as long, so that they meet a leader that has been
   * replaced.
   */
  async #cutOff(id: number, forMs: number): Promise<void> {
    const { wires } = this.#world.cluster;
    const others = NODES.filter((other) => other !== id).map(hostOf);
    for (const other of others) wires.cut(hostOf(id), other);
    await this.#world.sleep(2 * forMs);
    for (const other of others) wires.mend(hostOf(id), other);
  }

  async #strikeWorker(kind: ClientFault['kind'], place: number, forMs: number): Promise<void> {
    const world = this.#world;
    const { wires, scheduler } = world.cluster;
    const { process, program } = this.#workers[place]!;
    const { incarnation } = process.machine;
    if (kind === 'broken connections') return wires.breakConnections(incarnation);
    if (kind !== 'worker cut off') program.member.isTroubled = true;
    if (kind === 'worker crash') {
      program.member.unheard.clear();
      return process.kill();
    }
    if (kind === 'frozen worker') incarnation.pause();
    else for (const id of NODES) wires.cut(process.host, hostOf(id));
    await world.sleep(forMs);
    if (kind === 'frozen worker') incarnation.resume(scheduler);
    else for (const id of NODES) wires.mend(process.host, hostOf(id));
  }

  async #finishGroup(): Promise<void> {
    const world = this.#world;
    const process = new Process(world, world.machine('last worker'), '127.0.1.9');
    const { client, topics } = this.#writer;
    const partitionCount = [...topics.values()].reduce((sum, count) => sum + count);
    const deadlineMs = world.nowMs + CATCH_UP_MS;
    const program = new WorkerProgram(world, process, 'Z', true);
    const hasCaughtUp = async (): Promise<boolean> => {
      const { partitions } = await client
        .admin()
        .describeGroup(GROUP)
        .catch(() => ({ partitions: [] }));
      // With manual commits the offset stays before unreadable records at the end.
      const isRead = (place: (typeof partitions)[number]): boolean =>
        place.lag === 0 || (place.lag > 0 && program.hasRead(place, place.endOffset));
      return partitions.length === partitionCount && partitions.every(isRead);
    };
    await process.live(() =>
      program.run(async () => {
        do await process.sleep(300);
        while (world.nowMs < deadlineMs && !(await hasCaughtUp()));
      }),
    );
  }

  async #noteKept(): Promise<void> {
    const { process, client, topics } = this.#writer;
    const options = {
      topics: [...topics.keys()],
      from: 'earliest',
      until: 'end',
      onOutOfRange: 'earliest',
    } as const;
    const records = await process.answered(() => Array.fromAsync(client.consumer(options)));
    for (const [name, all] of Map.groupBy(records, partitionName)) {
      this.#world.history.kept.set(name, new Set(all.map(({ offset }) => offset)));
    }
  }
}

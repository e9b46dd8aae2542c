import { nodeId } from '../../../src/base/model/ids.ts';
import { outcomesOf } from '../../../src/client/admin/failed-items.ts';
import type { Admin } from '../../../src/client/api/admin.ts';
import { VarveError } from '../../../src/client/errors.ts';
import type { HealthProblem } from '../../../src/client/main.ts';
import { hasReplicas } from '../../../src/core/controller/partitions/partition-changes.ts';
import { connected } from '../actors/scene.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import { DELETED, SINGLE } from './fixed-topics.ts';
import type { Mishaps } from './mishaps.ts';
import type { Stage } from './stage.ts';

const CALL = { timeoutMs: 15_000 };
const REPLICAS = 3;
/** Until the cluster knows what a command has changed. */
const ECHO_MS = 200;

/** In the order in which they are dealt with. */
const KINDS = [
  'no-controller',
  'partition-offline',
  'partition-waiting',
  'deleted-topic-waiting',
  'repair-needed',
  'voter-missing',
  'broker-down',
  'voters-together',
  'replicas-together',
  'broker-empty',
];

/** Does what health advises, and nothing else. It gives up no record of the load. */
export class Operator {
  readonly #stage: Stage;
  readonly #mishaps: Mishaps;
  readonly #random: SimulatedRandom;

  constructor(stage: Stage, mishaps: Mishaps) {
    this.#stage = stage;
    this.#mishaps = mishaps;
    this.#random = stage.world.scene.random.fork('operator');
  }

  /** Follows one piece of advice. False if there is none to follow. */
  async act(problems: readonly HealthProblem[]): Promise<boolean> {
    this.#checkStarts(problems);
    // Half of the time, replicas are dealt with before votes.
    const ordered = this.#random.chance(0.5) ? problems : problems.toReversed();
    for (const kind of KINDS)
      for (const problem of ordered.filter((each) => each.kind === kind)) {
        this.#stage.world.note(() => `ADVICE ${kind}: ${problem.cause}; ${problem.nextStep}`);
        if (!(await this.#follow(problem))) continue;
        this.#stage.count(`advice on ${kind}`);
        return true;
      }
    return false;
  }

  /** Only a controller can know that a node runs although it is kept out. */
  #checkStarts(problems: readonly HealthProblem[]): void {
    if (problems.some(({ kind }) => kind === 'no-controller')) return;
    const { lost, volumes } = this.#mishaps;
    for (const { nextStep } of problems) {
      const ids = /\bstart nodes? ([\d, ]+)/.exec(nextStep)?.[1]?.split(',').map(Number) ?? [];
      if (ids.some((id) => !lost.has(id) && (volumes.isMissed(id) || volumes.isRejected(id))))
        this.#stage.violate('health advises starting no node that runs', nextStep);
    }
  }

  async #follow({ kind, nextStep, nodeIds, partitions }: HealthProblem): Promise<boolean> {
    const { image, sites, world } = this.#stage;
    const commands = [...nextStep.matchAll(/"varve ([^"]+)"/g)].map(([, command]) => command!);
    const only = (start: string): string[] => commands.filter((each) => each.startsWith(start));
    if (kind === 'partition-offline' && `${partitions}` === `${SINGLE}-0`)
      return await this.#run(only('partition recreate'));
    const isOurs = partitions.some((name) => name.startsWith(`${DELETED}~`));
    if (kind === 'deleted-topic-waiting' && isOurs && this.#random.chance(0.7))
      return await this.#run(only('topic purge').map((each) => each.replace('NAME', DELETED)));
    if (nodeIds.some((id) => this.#mishaps.volumes.isRejected(id))) return this.#bringBack(nodeIds);
    if (KINDS.indexOf(kind) < KINDS.indexOf('repair-needed')) return this.#bringBack(nodeIds);
    if (kind === 'broker-down') {
      const id = nodeId(nodeIds[0]!);
      if (hasReplicas(image, id)) return this.#bringBack(nodeIds);
      return this.#mishaps.lost.has(id) && (await this.#run(only('broker remove')));
    }
    const takesNode = /a new node|add a node/.test(nextStep);
    const isShort = world.ids.length < REPLICAS;
    if (takesNode && (commands.length === 0 || isShort || this.#random.chance(0.5))) {
      this.#mishaps.grow(sites[nodeIds[0]!]!.rack);
      this.#stage.count('nodes added on advice');
      return true;
    }
    // A drain needs a broker for each replica.
    if (commands.length === 0 || (isShort && only('broker drain').length > 0))
      return this.#bringBack(nodeIds);
    return await this.#run(commands);
  }

  #bringBack(ids: readonly number[]): boolean {
    const { lost, volumes } = this.#mishaps;
    const rejectedId = ids.find((each) => !lost.has(each) && volumes.isRejected(each));
    if (rejectedId !== undefined) {
      volumes.uncover(rejectedId);
      this.#stage.count('old disks taken away on advice', `node ${rejectedId}`);
      return true;
    }
    const id = ids.find((each) => lost.has(each) || volumes.isMissed(each));
    if (id === undefined) return false;
    if (lost.has(id)) this.#mishaps.bringBack(id);
    else volumes.remount(id);
    this.#stage.count('nodes brought back on advice', `node ${id}`);
    return true;
  }

  async #run(commands: readonly string[]): Promise<boolean> {
    const stage = this.#stage;
    const { cluster, scene } = stage.world;
    const run = async (command: string): Promise<void> => {
      await using client = await connected(scene);
      await carryOut(client.admin(), command.split(' '));
    };
    stage.isOperated = true;
    for (const command of commands) {
      stage.count(`command: ${command.split(' ', 2).join(' ')}`, command);
      await cluster.run(run(command)).catch((error) => {
        if (!VarveError.is(error)) throw error;
        throw new Error(`health advises "varve ${command}", which fails: ${error.message}`);
      });
    }
    await cluster.pass(ECHO_MS);
    stage.isOperated = false;
    return commands.length > 0;
  }
}

async function carryOut(admin: Admin, [noun, verb, ...words]: readonly string[]): Promise<unknown> {
  const ids = words.map(Number);
  const check = (outcomes: readonly { readonly error?: Error | undefined }[]): void => {
    for (const { error } of outcomes) if (error !== undefined) throw error;
  };
  switch (`${noun} ${verb}`) {
    case 'broker replace':
      return await admin.replaceBroker(ids[0]!, { ...CALL, force: true });
    case 'broker drain':
      return check(
        await outcomesOf(admin.reassignPartitions({ drainedIds: ids }, { ...CALL, force: true })),
      );
    case 'broker remove':
      return await admin.unregisterBroker(ids[0]!, CALL);
    case 'quorum add-voter':
      return await admin.addVoter(ids[0]!, CALL);
    case 'quorum remove-voter':
      return await admin.removeVoter(ids[0]!, CALL);
    case 'partition recreate':
      return await admin.recreatePartition({ topic: words[0]!, partition: ids[1]! }, CALL);
    case 'topic purge':
      return await admin.purgeTopic(words[0]!, CALL);
    case 'cluster rebalance':
      return words.includes('--cancel')
        ? check(await outcomesOf(admin.cancelMoves(CALL)))
        : check(await outcomesOf(admin.rebalance(await admin.planRebalance(CALL), CALL)));
    default:
      throw new Error(`health advises the unknown command "varve ${noun} ${verb}"`);
  }
}

import { delay } from '../../../../src/base/env/abortable.ts';
import { Errors } from '../../../../src/base/model/errors.ts';
import { brokerEpoch, leaderEpoch, type NodeId, nodeId } from '../../../../src/base/model/ids.ts';
import { HandlerTable } from '../../../../src/base/rpc/method.ts';
import { makeBackground } from '../../../../src/base/telemetry/background.ts';
import { noMetrics } from '../../../../src/base/telemetry/no-metrics.ts';
import { Confirmations } from '../../../../src/core/replication/confirmations.ts';
import { Partition } from '../../../../src/core/replication/partition.ts';
import { ReplicaNetwork, serveReplicas } from '../../../../src/core/replication/replica-network.ts';
import { Scheduler } from '../../../simulation/env/scheduler.ts';
import { SimulatedMachine } from '../../../simulation/env/simulated-env.ts';
import { SimulatedRandom } from '../../../simulation/env/simulated-random.ts';
import { SimulatedNetwork } from '../../../simulation/simulated-network.ts';
import { Wires } from '../../../simulation/wires.ts';
import { roomyListener } from '../../../support/listen-options.ts';
import { type LogLine, recordingLogger } from '../../../support/recording-logger.ts';
import { LogWorld, makeBatch } from '../log/log-world.ts';

export interface Replica {
  readonly id: NodeId;
  readonly logs: LogWorld;
  readonly lines: LogLine[];
  partition: Partition;
  network: ReplicaNetwork;
}

interface Sets {
  readonly isUnclean?: boolean;
  /** All replicas, if not given. */
  readonly isr?: readonly number[];
  readonly minInSync?: number;
  /** Who hears of it; all that are up, if not given. */
  readonly told?: readonly number[];
}

/**
 * Replicas of one partition on machines of their own, with the real streams between them. The test
 * stands in for the controller: it says who leads, and who is in sync.
 */
export class ReplicaWorld {
  readonly scheduler: Scheduler;
  readonly wires: Wires;
  readonly replicas = new Map<number, Replica>();
  readonly errors: unknown[] = [];
  /** Followers have reported to the leader so often. */
  reports = 0;
  #partitionEpoch = 0;
  #brokerEpochs = 0;
  /** The processes that the metadata know. */
  readonly #incarnations = new Map();
  /**
   * Whether replicas reach the controller to confirm their roles, and how often they have asked it.
   */
  readonly controller = { isReached: true, asked: 0 };
  #tag = 0;

  static async open(ids: readonly number[] = [1, 2, 3], seed = 1): Promise<ReplicaWorld> {
    const world = new ReplicaWorld(seed);
    for (const id of ids) {
      const machine = new SimulatedMachine({
        seed,
        name: `machine ${id}`,
        scheduler: world.scheduler,
      });
      await world.#start(id, new LogWorld(seed, machine));
    }
    return world;
  }

  constructor(seed: number) {
    const random = new SimulatedRandom(seed);
    this.scheduler = new Scheduler(random);
    const network = new SimulatedNetwork(this.scheduler, random, (error) =>
      this.errors.push(error),
    );
    this.wires = new Wires(network);
  }

  replica(id: number): Replica {
    return this.replicas.get(id)!;
  }

  /** One replica leads from now on, and the others follow it. */
  elect(leader: number, epoch: number, { isr, minInSync = 2, told, isUnclean }: Sets = {}): void {
    const replicas = [...this.replicas.keys()].map(nodeId);
    const leadership = {
      leaderEpoch: leaderEpoch(epoch),
      replicas,
      isr: isr?.map(nodeId) ?? replicas,
      partitionEpoch: ++this.#partitionEpoch,
      minInSync,
    };
    for (const { id, partition, network, logs } of this.replicas.values()) {
      if (isUnclean) {
        partition.follower.protectedFrom = leadership.leaderEpoch;
        partition.log.updateConfig({ ...partition.log.config, uncleanLeaderElection: true });
      }
      if (told?.includes(id) === false || !logs.machine.incarnation.isAlive) continue;
      if (id === leader) {
        network.unfollow(partition);
        partition.lead(leadership);
      } else {
        partition.resign(Errors.NOT_LEADER_OR_FOLLOWER);
        network.follow(partition, nodeId(leader), leadership.leaderEpoch);
      }
    }
  }

  /** Appends so many records in one batch, which must work, and gives the offset after them. */
  append(id: number, count = 1): number {
    const batch = makeBatch({ count, tag: this.#tag++ });
    const outcome = this.replica(id).partition.append(batch, 'client');
    if (!outcome.ok) throw new Error(`${outcome.error.name}: ${outcome.detail}`);
    return outcome.lastOffset + 1;
  }

  async pass(ms: number): Promise<void> {
    await this.scheduler.run(this.scheduler.nowMs + ms);
  }

  async until(condition: () => boolean): Promise<void> {
    await this.scheduler.run(condition);
  }

  /** Waits until a leader's log ends here, and everything is safe there. */
  async replicated(leader: number, at: readonly number[] = [...this.replicas.keys()]) {
    const { log } = this.replica(leader).partition;
    await this.until(() =>
      at.every((id) => this.replica(id).partition.log.flushedOffset === log.logEndOffset),
    );
    // The last mark comes after the last record.
    await this.pass(200);
  }

  /** Ends a process; `start` begins the next one. */
  crash(id: number, kind: 'process' | 'power' = 'power'): void {
    const { machine } = this.replica(id).logs;
    machine.crash(kind);
    this.wires.died(machine.incarnation);
  }

  async start(id: number): Promise<void> {
    const { logs } = this.replica(id);
    logs.env = logs.machine.restart();
    await this.#start(id, logs);
  }

  /** All that a replica holds. */
  async bytesOf(id: number): Promise<string[]> {
    const batches = await this.replica(id).logs.readAll();
    return batches.map((batch) => Buffer.from(batch).toString('base64'));
  }

  /** What a replica has said, as far as it contains `part`. */
  said(id: number, part: string): LogLine[] {
    return this.replica(id).lines.filter(({ message }) => message.includes(part));
  }

  cut(one: number, other: number): void {
    this.wires.cut(hostOf(one), hostOf(other));
  }

  async #start(id: number, logs: LogWorld): Promise<void> {
    await logs.start();
    const { env, machine } = logs;
    const lines = this.replicas.get(id)?.lines ?? [];
    const logger = recordingLogger(lines);
    const transport = this.wires.endOf(hostOf(id), machine.incarnation, env.timers);
    const confirmations = new Confirmations({
      ...env,
      echo: (node, asked) => network.echo(node, asked),
      catchUp: async (signal) => {
        this.controller.asked++;
        if (!this.controller.isReached) await delay(60_000, env.timers, signal);
      },
    });
    const partition = new Partition(logs.log, nodeId(id), (asked) => confirmations.confirm(asked));
    const epoch = brokerEpoch(++this.#brokerEpochs);
    this.#incarnations.set(id, { brokerEpoch: epoch, incarnationId: `process ${epoch}` });
    const network = new ReplicaNetwork(
      { clusterId: 'c', nodeId: nodeId(id), brokerEpoch: epoch },
      {
        incarnationOf: (node) => this.#incarnations.get(node),
        ...env,
        logger,
        background: makeBackground(logger, noMetrics),
        connect: (to) => transport.connect(`${hostOf(to)}:1`, roomyListener),
        find: ({ leaderEpoch: followed }) => {
          if (!partition.isLed) return Errors.NOT_LEADER_OR_FOLLOWER;
          return followed === partition.leaderEpoch ? partition : Errors.FENCED_LEADER_EPOCH;
        },
        reported: () => {
          this.reports++;
        },
      },
    );
    const table = new HandlerTable(() => {});
    serveReplicas(table, () => network);
    await this.scheduler.complete(transport.listen(`${hostOf(id)}:1`, table, roomyListener));
    this.replicas.set(id, { id: nodeId(id), logs, lines, partition, network });
  }
}

const hostOf = (id: number): string => `node-${id}`;

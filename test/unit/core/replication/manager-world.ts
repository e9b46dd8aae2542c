import { NO_PAUSES } from '../../../../src/base/env/pause-watch.ts';
import { Errors } from '../../../../src/base/model/errors.ts';
import { nodeId, topicId } from '../../../../src/base/model/ids.ts';
import { makeBackground } from '../../../../src/base/telemetry/background.ts';
import { noMetrics } from '../../../../src/base/telemetry/no-metrics.ts';
import type { IsrChange } from '../../../../src/core/replication/isr-changes.ts';
import { ReplicaManager } from '../../../../src/core/replication/replica-manager.ts';
import { ClusterMetadata } from '../../../support/cluster-metadata.ts';
import { type LogLine, recordingLogger } from '../../../support/recording-logger.ts';
import { LogWorld } from '../log/log-world.ts';

/**
 * The replicas of broker 1, which cannot reach brokers 2 and 3, and the metadata that the test
 * makes.
 */
export class ManagerWorld {
  readonly logs = new LogWorld(1);
  readonly metadata = ClusterMetadata.formed();
  readonly lines: LogLine[] = [];
  readonly asked: IsrChange[] = [];
  controllerHeardMs = Infinity;
  manager!: ReplicaManager;

  static async open(): Promise<ManagerWorld> {
    const world = new ManagerWorld();
    for (const id of [1, 2, 3]) world.metadata.register(id, 'a');
    await world.logs.start();
    const logger = recordingLogger(world.lines);
    world.manager = new ReplicaManager(
      {
        nodeId: nodeId(1),
        topicDefaults: world.logs.topicConfig,
        lagMaxMs: 1_000,
        sessionTimeoutMs: 1_500,
        copyBytesPerSecond: 0,
        servesNearby: true,
      },
      {
        ...world.logs.env,
        logger,
        logs: world.logs.directory,
        background: makeBackground(logger, noMetrics),
        controller: {
          changeIsr: async (changes) => {
            world.asked.push(...changes);
            return changes.map(() => Errors.NONE);
          },
        },
        connect: () => undefined,
        pauseStats: NO_PAUSES,
        controllerHeardMs: () => world.controllerHeardMs,
      },
    );
    return world;
  }

  start(): void {
    this.manager.start(this.metadata.broker(1).brokerEpoch, this.metadata.image, -1);
  }

  /** What the metadata say now is carried out. */
  follow(): void {
    this.manager.follow(this.metadata.image);
  }

  claim(topic: string, more: object = {}) {
    return { topic, partition: 0, topicId: new Uint8Array(0), leaderEpoch: -1, ...more };
  }

  /** What somebody is told who asks for a partition: `led`, or the name of the error. */
  found(topic: string, more: object = {}): string {
    const found = this.manager.find(this.claim(topic, more));
    return 'refusal' in found ? found.refusal.error.name : 'led';
  }
}

/** As `ClusterMetadata.topic` makes it. */
export const idOf = (name: string): Uint8Array =>
  Buffer.from(topicId(name.padEnd(22, 'w')), 'base64url');

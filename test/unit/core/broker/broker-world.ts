import type { UseCases } from '../../../../src/api/broker-api.ts';
import { parseSettings } from '../../../../src/base/config/parse-settings.ts';
import { settingValues } from '../../../../src/base/config/setting-values.ts';
import { NO_PAUSES } from '../../../../src/base/env/pause-watch.ts';
import { type Caller, nodeCaller } from '../../../../src/base/model/caller.ts';
import { nodeId } from '../../../../src/base/model/ids.ts';
import type { AuditEvent } from '../../../../src/base/telemetry/audit-log.ts';
import { makeBackground } from '../../../../src/base/telemetry/background.ts';
import { noMetrics } from '../../../../src/base/telemetry/no-metrics.ts';
import { accessSettings } from '../../../../src/core/access/access-config.ts';
import { brokerSettings } from '../../../../src/core/broker/broker-config.ts';
import type { BrokerDeps } from '../../../../src/core/broker/broker-services.ts';
import { groupSettings } from '../../../../src/core/broker/groups/group-config.ts';
import type { ProduceItem, ProduceResult } from '../../../../src/core/broker/produce/produce.ts';
import type { Need } from '../../../../src/core/broker/use-cases/rights.ts';
import type { BrokerRegistration } from '../../../../src/core/controller/brokers/register-broker.ts';
import { Controller } from '../../../../src/core/controller/controller.ts';
import { controllerSettings } from '../../../../src/core/controller/controller-config.ts';
import { EventLog } from '../../../../src/core/controller/events/event-log.ts';
import type { MetadataReplica } from '../../../../src/core/controller/metadata-replica.ts';
import { QuorumAdmin } from '../../../../src/core/controller/quorum-admin.ts';
import type { NewTopic } from '../../../../src/core/controller/topics/create-topics.ts';
import type { LogDirectory } from '../../../../src/core/log/log-directory.ts';
import {
  topicLogDefaultSettings,
  topicLogSettings,
} from '../../../../src/core/log/topic-config.ts';
import { loginSettings } from '../../../../src/core/login/login-config.ts';
import type { RequiredAcks } from '../../../../src/core/replication/partition.ts';
import { controllerFeatures } from '../../../../src/features/controller-features.ts';
import { tierSettings } from '../../../../src/features/tiers/tier-config.ts';
import { allSettings } from '../../../../src/server/all-settings.ts';
import { DataDirectory } from '../../../../src/server/storage/data-directory.ts';
import { describeLog } from '../../../../src/server/storage/describe-log.ts';
import { NodeBroker } from '../../../../src/server/wiring/node-broker.ts';
import { type SimulatedMachine, simulatedEnv } from '../../../simulation/env/simulated-env.ts';
import { type AskedController, asked } from '../../../support/asked-controller.ts';
import { registrationOf } from '../../../support/broker-registration.ts';
import { type LogLine, recordingLogger } from '../../../support/recording-logger.ts';

export const NODE = nodeId(1);

/** A broker on a simulated machine, with its controller and logs; no listeners. */
export class BrokerWorld {
  readonly machine: SimulatedMachine;
  readonly lines: LogLine[] = [];
  readonly failures: unknown[] = [];
  readonly settings: Map<string, string>;
  data!: DataDirectory;
  logs!: LogDirectory;
  controller!: AskedController;
  broker!: NodeBroker;
  useCases!: UseCases;
  /** Decides in place of the ACLs. It may be set at any time. */
  repairFindings = [];
  authorizer: ((caller: Caller, right: Need) => boolean) | undefined;
  /** The lines of the audit log. */
  readonly audited: AuditEvent[] = [];
  /** How the broker sees the metadata; may be set before `load`. */
  metadataOf: (replica: MetadataReplica) => BrokerDeps['metadata'] = (replica) => replica;

  /** A broker that is registered. */
  static async open(settings: { [key: string]: string } = {}): Promise<BrokerWorld> {
    const world = new BrokerWorld(new Map(Object.entries(settings)));
    await world.start();
    return world;
  }

  constructor(settings: Map<string, string> = new Map()) {
    this.machine = simulatedEnv({ seed: 1 });
    this.settings = settings;
  }

  async start(): Promise<void> {
    await this.load();
    await this.run(this.register());
  }

  /** Everything up to the registration. */
  async load(): Promise<void> {
    const { env } = this.machine;
    const logger = recordingLogger(this.lines);
    const fail = (error: unknown): void => {
      this.failures.push(error);
      this.broker.storageFailed();
    };
    const { settings } = this;
    const options = { path: '/data', nodeId: NODE, clusterId: '', settings, ioThreads: 4 };
    this.data = await this.run(DataDirectory.open(options, env, logger, fail));
    const { quorum, identity } = this.data;
    const config = parseSettings(controllerSettings, settings);
    const controller = asked(
      new Controller(controllerFeatures, config, env.random, quorum, identity, topicLogSettings),
    );
    this.controller = controller;
    await this.run(this.data.leadAlone(controller.replica));
    const topicDefaults = parseSettings(topicLogDefaultSettings, settings);
    this.logs = await this.run(
      this.data.openLogs(
        {
          describe: (partition, topicId) =>
            describeLog(controller.image, partition, topicId, topicDefaults),
          highWatermark: (log) => this.broker.deletableBelow(log),
          onFailure: fail,
          onFlushStall: () => {},
        },
        noMetrics,
      ),
    );
    const background = makeBackground(logger, noMetrics);
    const deps = {
      controller,
      metadata: this.metadataOf(controller.replica),
      quorum: new QuorumAdmin(NODE, quorum, env.timers),
      ...env,
      logs: this.logs,
      stateBudget: this.data.stateBudget,
      logger,
      metrics: noMetrics,
      background,
      events: new EventLog(env.clock, logger),
      tierConfig: parseSettings(tierSettings, settings),
      groupConfig: parseSettings(groupSettings, settings),
      settings: () => settingValues(Object.values(allSettings), settings),
      onReplaced: fail,
      pauseStats: NO_PAUSES,
      accessConfig: parseSettings(accessSettings, settings),
      loginConfig: parseSettings(loginSettings, settings),
      audit: { record: (event) => this.audited.push(event) },
    };
    const own = { config: parseSettings(brokerSettings, settings), nodeId: NODE, topicDefaults };
    this.broker = new NodeBroker(own, { ...deps, repairFindings: async () => this.repairFindings });
    const { access } = this.broker.services;
    const has = access.has.bind(access);
    access.has = (...asked) => (this.authorizer ?? has)(...asked);
    this.useCases = this.broker.api.as(nodeCaller);
  }

  register(
    incarnationId = `life ${this.machine.env.random.uint32()}`,
    more: Partial<BrokerRegistration> = {},
  ): Promise<void> {
    const { directoryId } = this.data.identity;
    return this.broker.start(registrationOf(NODE, incarnationId, { directoryId, ...more }));
  }

  /** Cuts the power and starts again. */
  async crashAndStart(): Promise<void> {
    this.machine.crash('power');
    this.machine.restart();
    await this.start();
  }

  /** Lets virtual time pass until the promise is settled. */
  run<T>(promise: Promise<T>): Promise<T> {
    return this.machine.scheduler.complete(promise);
  }

  async pass(ms: number): Promise<void> {
    const { scheduler } = this.machine;
    await scheduler.run(scheduler.nowMs + ms);
  }

  async until(condition: () => boolean): Promise<void> {
    await this.machine.scheduler.run(condition);
  }

  /** Fsyncs of segments hang for a while. */
  stallDisk(delayMs = 1000, times = 1): void {
    this.machine.disk.plan({ operation: 'sync', path: /\.log$|commit-journal/, delayMs, times });
  }

  async createTopic(
    name: string,
    partitionCount = 1,
    configs: NewTopic['configs'] = {},
  ): Promise<void> {
    const topic = { name, partitionCount, replicationFactor: -1, configs };
    const [created] = await this.run(this.useCases.createTopics([topic], false));
    if (created?.error !== undefined) throw new Error(created.error.detail);
  }

  produce(
    items: readonly ProduceItem[],
    acks: RequiredAcks = 'all',
    timeoutMs = 30_000,
  ): Promise<ProduceResult[]> {
    return this.run(this.useCases.produce(items, { acks, timeoutMs }));
  }
}

export const anyTopicId = new Uint8Array(0);

export const item = (topic: string, partition: number, records: Uint8Array): ProduceItem => ({
  topic,
  partition,
  topicId: anyTopicId,
  records,
});

/** `0 NONE`: the outcome and where the records are. */
export const told = (results: readonly ProduceResult[]): string[] =>
  results.map(({ baseOffset, error }) => `${baseOffset} ${error.name}`);

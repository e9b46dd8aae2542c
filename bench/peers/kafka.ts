import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '../../test/support/ports.ts';
import { brokerMeasures, type Driver, type Place, type ServerStart } from '../broker-measures.ts';
import type { LoadJob } from '../load/job.ts';
import type { Child } from '../run/child.ts';
import type { Workspace } from '../run/workspace.ts';
import type { SystemName } from '../scenario.ts';
import type { Measures, System } from '../system.ts';
import { type Certificate, listeningHost } from '../zones.ts';
import { installKafka, KafkaJvm, type KafkaPrograms } from './kafka-jvm.ts';
import { JavaLoad, type KafkaLoad } from './kafka-load.ts';

/**
 * Apache Kafka: combined brokers and controllers, loaded by a program on its protocol, acks=all.
 * `no-fsync` is its default; `fsync` sets `flush.messages=1` on the topic.
 */
export class Kafka implements System, Driver {
  readonly name: SystemName;
  readonly isSlowToStop = true;
  readonly measures: Measures;
  readonly #workspace: Workspace;
  readonly #load: KafkaLoad;
  readonly #properties: string[] = [];
  #jvm: KafkaJvm | undefined;

  constructor(
    workspace: Workspace,
    name: SystemName = 'kafka',
    load: KafkaLoad = new JavaLoad(workspace, 'Load'),
  ) {
    this.name = name;
    this.#workspace = workspace;
    this.#load = load;
    this.measures = brokerMeasures(workspace, () => this);
  }

  /** Adds a line to the settings of its servers. */
  withProperty(line: string): this {
    this.#properties.push(line);
    return this;
  }

  /** @param programs the jars of its servers */
  async prepare(programs: KafkaPrograms = installKafka()): Promise<void> {
    this.#jvm = new KafkaJvm(this.#workspace, programs);
    this.#load.prepare();
  }

  async format(place: Place, deadlineMs: number): Promise<void> {
    const file = propertiesOf(place.folder);
    const { port, folder, member = { id: 1, peerPorts: [await freePort()] } } = place;
    const { id, peerPorts } = member;
    // Alone it forms a quorum that can change, as Kafka does by itself.
    const isAlone = place.member === undefined;
    const broker = `127.0.0.1:${port}`;
    const controllers = peerPorts.map((each) => `127.0.0.1:${each}`);
    const [protocol, host] = [place.tls ? 'SSL' : 'PLAINTEXT', listeningHost(place)];
    const lines = [
      'process.roles=broker,controller',
      `node.id=${id}`,
      `listeners=${protocol}://${host}:${port},CONTROLLER://${host}:${peerPorts[id - 1]}`,
      `advertised.listeners=${protocol}://${broker}`,
      ...(place.tls ? tlsProperties(place.tls) : []),
      'controller.listener.names=CONTROLLER',
      isAlone
        ? `controller.quorum.bootstrap.servers=${controllers[0]}`
        : `controller.quorum.voters=${controllers.map((each, i) => `${i + 1}@${each}`).join()}`,
      `log.dirs=${join(folder, 'data')}`,
      'offsets.topic.replication.factor=1',
      `transaction.state.log.replication.factor=${peerPorts.length}`,
      `transaction.state.log.min.isr=${Math.min(2, peerPorts.length)}`,
      'share.coordinator.state.topic.replication.factor=1',
      'share.coordinator.state.topic.min.isr=1',
      'share.coordinator.state.topic.num.partitions=1',
      'share.coordinator.append.linger.ms=0',
      // The most that Kafka allows, and as many as a partition of Varve hands out.
      'group.share.partition.max.record.locks=10000',
      'group.share.max.partition.max.record.locks=10000',
      ...this.#properties,
      '',
    ];
    writeFileSync(file, lines.join('\n'));
    const quorum = isAlone ? ['--standalone'] : [];
    const args = ['format', '--cluster-id', CLUSTER_ID, ...quorum, '-c', file];
    await this.#installed.tool('kafka.tools.StorageTool', args, deadlineMs).output();
  }

  startServer({ folder, deadlineMs }: ServerStart): Child {
    return this.#installed.server(propertiesOf(folder), deadlineMs);
  }

  isReady(line: string): boolean {
    return line.includes('Kafka Server started');
  }

  startLoad(job: LoadJob, deadlineMs: number): Child {
    return this.#load.start(job, deadlineMs);
  }

  get #installed(): KafkaJvm {
    if (this.#jvm === undefined) throw new Error('prepare() was not called');
    return this.#jvm;
  }
}

function tlsProperties({ certFile, keyFile }: Certificate): string[] {
  const pem = (file: string): string => readFileSync(file, 'utf8').replaceAll('\n', ' ');
  return [
    'listener.security.protocol.map=SSL:SSL,CONTROLLER:SSL',
    'inter.broker.listener.name=SSL',
    'ssl.keystore.type=PEM',
    `ssl.keystore.key=${pem(keyFile)}`,
    `ssl.keystore.certificate.chain=${pem(certFile)}`,
    'ssl.truststore.type=PEM',
    `ssl.truststore.location=${certFile}`,
  ];
}

/** 16 bytes, the same for all servers. */
const CLUSTER_ID = Buffer.from('cluster of bench').toString('base64url');
const propertiesOf = (folder: string): string => join(folder, 'server.properties');

import type { PeerName } from './arguments.ts';
import { INTERFACES } from './interfaces/scenarios.ts';
import { MachineLimit } from './limits/machine-limit.ts';
import { BullMq } from './peers/bullmq.ts';
import { Kafka } from './peers/kafka.ts';
import { JavaLoad, LibrdkafkaLoad, NodeLoad } from './peers/kafka-load.ts';
import { Nats } from './peers/nats.ts';
import { Postgres } from './peers/postgres.ts';
import { RabbitMq } from './peers/rabbitmq.ts';
import { VarveByKafka } from './peers/varve-by-kafka.ts';
import type { Workspace } from './run/workspace.ts';
import type { Scenario } from './scenario.ts';
import type { System } from './system.ts';
import { Varve } from './varve.ts';

/** The limit, Varve and the chosen peers, as far as a scenario is measured on them. */
export function systemsFor(
  scenarios: readonly Scenario[],
  peers: readonly PeerName[],
  workspace: Workspace,
): System[] {
  const perf = new JavaLoad(workspace, 'Perf');
  const librdkafka = new LibrdkafkaLoad(workspace);
  const systemsOf: Record<PeerName, readonly System[]> = {
    'varve-kafka': [
      new VarveByKafka(workspace, 'varve-kafka', new JavaLoad(workspace, 'Load')),
      new VarveByKafka(workspace, 'varve-perf', perf),
      new VarveByKafka(workspace, 'varve-librdkafka', librdkafka),
    ],
    kafka: [
      new Kafka(workspace),
      new Kafka(
        workspace,
        'kafka-defaults',
        new JavaLoad(workspace, 'Load', { hasDefaults: true }),
      ),
      new Kafka(
        workspace,
        'kafka-modern',
        new JavaLoad(workspace, 'Load', { groupProtocol: 'consumer' }),
      ),
      new Kafka(workspace, 'kafka-perf', perf),
      new Kafka(workspace, 'kafka-librdkafka', librdkafka),
      new Kafka(workspace, 'kafkajs', new NodeLoad(workspace, 'kafkajs')),
      new Kafka(workspace, 'platformatic', new NodeLoad(workspace, 'platformatic')),
    ],
    nats: [new Nats(workspace), new Nats(workspace, 'nats-fsync')],
    postgres: [new Postgres(workspace)],
    rabbitmq: [new RabbitMq(workspace)],
    bullmq: [new BullMq(workspace)],
  };
  // Transactions have only Kafka's client as a load, so there is nothing else to set beside Kafka.
  const needsDoor =
    peers.includes('kafka') && scenarios.some(({ kind }) => kind === 'transactions');
  const all = new Set<PeerName>(needsDoor ? ['varve-kafka', ...peers] : peers);
  const chosen = [...all].flatMap((peer) => systemsOf[peer]);
  const varve = new Varve(workspace);
  const interfaces = INTERFACES.slice(1).map((name) => varve.through(name));
  return [new MachineLimit(workspace), varve, ...interfaces, ...chosen].filter(({ name }) =>
    scenarios.some(({ systems }) => systems.includes(name)),
  );
}

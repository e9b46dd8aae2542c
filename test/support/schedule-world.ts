import { Errors } from '../../src/base/model/errors.ts';
import { rpcStatusOfError } from '../../src/base/rpc/error-message.ts';
import { RpcError } from '../../src/base/rpc/transport.ts';
import { PrometheusMetrics } from '../../src/base/telemetry/prometheus-metrics.ts';
import { type ClientWorld, type ClusterOptions, clientWorld } from './client-world.ts';
import { tickOf } from './ticks.ts';

const DELIVER = '/varve.internal.v1.SchedulerService/DeliverScheduled';

/** Carries out a call from one broker to another. */
type Detour = (handle: () => Promise<Uint8Array>) => Promise<Uint8Array>;

export const lostResponse = (): RpcError =>
  new RpcError(rpcStatusOfError(Errors.NETWORK_EXCEPTION));

/**
 * Brokers on virtual time with the topic `t`. `__scheduled` has one partition, unless the settings
 * say otherwise.
 */
export async function scheduleWorld(options: ClusterOptions & { partitions?: number } = {}) {
  const settings = { 'offsets.topic.num.partitions': '1', ...options.settings };
  const world = await clientWorld({ ...options, settings });
  const { run, cluster, client } = world;
  const metrics = new Map<number, PrometheusMetrics>();
  const peers: { deliver: Detour } = { deliver: (handle) => handle() };
  cluster.servers.metricsOf = (id) =>
    metrics.set(id, new PrometheusMetrics({ processMetrics: false })).get(id)!;
  cluster.servers.wires.intercept = (_, service) => {
    const handler = service.unary.get(DELIVER);
    if (handler === undefined) return service;
    const unary = new Map(service.unary).set(DELIVER, (...call) =>
      peers.deliver(() => handler(...call)),
    );
    return { ...service, unary };
  };
  // Only a new process gets these.
  for (let id = 1; id <= cluster.addresses.length; id++) {
    await cluster.killNode(id);
    await cluster.startNode(id);
  }
  await cluster.addTopic('t', options.partitions);
  const producer = client.producer({ key: 'string', value: 'string' });
  // The first call creates `__scheduled`.
  await run(producer.cancel({ topic: 't', id: 'none' }));
  return {
    ...world,
    producer,
    peers,
    admin: client.admin(),
    /** Schedules each value under itself as its id. */
    schedule: (values: string[], more: object) =>
      run(
        Promise.all(
          values.map((value) =>
            producer.schedule({ topic: 't', value, id: value, ...more } as never),
          ),
        ),
      ),
    /** The value of the metric `varve_schedule_NAME` on a node. */
    async metric(name: string, nodeId = 1): Promise<number> {
      const text = await metrics.get(nodeId)!.expose();
      const line = text.split('\n').find((each) => each.startsWith(`varve_schedule_${name} `));
      return Number(line!.split(' ').at(-1));
    },
    warnings: (nodeId = 1) =>
      cluster.servers.node(nodeId).log.filter(({ level }) => level === 'warn'),
  };
}

export const named = (prefix: string, count: number): string[] =>
  Array.from({ length: count }, (_, n) => `${prefix}${n}`);

/** The ticks of repeating records that a topic holds. */
export async function ticksIn({ client, run }: Pick<ClientWorld, 'client' | 'run'>, topic: string) {
  const options = { from: 'earliest', until: 'end', key: 'string', value: 'string' } as const;
  const consumer = client.consumer({ topics: [topic], ...options });
  const records = await run(Array.fromAsync(consumer));
  await run(consumer.close());
  return records.flatMap(({ key, value, headers }) => {
    const tick = tickOf(headers);
    return tick === undefined ? [] : { ...tick, key, value, headers };
  });
}

import { openClient } from '../../../src/client/client.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { sleep } from '../actors/scene.ts';
import { SimulatedMachine } from '../env/simulated-env.ts';
import { COPIES, LEDGER } from './transaction-history.ts';
import type { Stage } from './transactor.ts';

/**
 * Runs one pipeline after the other on a machine. They copy the ledger, and are closed, killed or
 * cut off.
 */
export async function copyLedger(
  { world, calls }: Stage,
  host: string,
  isDone: () => boolean,
): Promise<void> {
  const { scene, cluster } = world;
  const random = scene.random.fork(host);
  const machine = new SimulatedMachine({
    seed: random.uint32(),
    name: host,
    scheduler: cluster.scheduler,
  });
  while (!isDone()) {
    const { env, incarnation } = machine;
    const transport = cluster.wires.endOf(host, incarnation, env.timers);
    const client = await openClient(
      { brokers: scene.brokers, requestTimeoutMs: 3_000 },
      { env, transport },
    ).catch(unlessPassing);
    let isEnded = client === undefined;
    const pipeline = client?.pipeline(
      {
        group: 'copiers',
        topics: [LEDGER],
        from: 'earliest',
        key: 'string',
        value: 'string',
        commitIntervalMs: random.pick([20, 300]),
        sessionTimeoutMs: 3_000,
        transactionTimeoutMs: 3_000,
        ...(random.chance(0.5) ? { transactionalId: host } : {}),
        output: { deliveryTimeoutMs: random.pick([3_000, 30_000]) },
      },
      ({ partition, key, value }, out) => out.send({ topic: COPIES, partition, key, value }),
    );
    pipeline
      ?.catch(unlessPassing)
      .catch((error) => cluster.errors.push(error))
      .finally(() => {
        isEnded = true;
      });
    // The last pipelines finish the work.
    for (let left = random.between(1, 30); !isEnded && !isDone() && (left-- > 0 || scene.isOver());)
      await sleep(scene, 10);
    const fate = random.pick(['closed', 'killed', 'cut off']);
    calls.count(`pipelines ${fate}`);
    if (fate === 'closed') await pipeline?.close().catch(unlessPassing);
    if (fate === 'cut off' && !scene.isOver()) {
      const some = scene.brokers.filter(() => random.chance(0.6));
      for (const broker of some) cluster.wires.cut(host, broker);
      await sleep(scene, random.between(20, 100));
      for (const broker of some) cluster.wires.mend(host, broker);
      cluster.wires.breakConnections(incarnation);
      await sleep(scene, 30);
    }
    machine.crash('process');
    cluster.wires.died(incarnation);
    await sleep(scene, random.between(1, 20));
    machine.restart();
  }
}

function unlessPassing(error: unknown): undefined {
  if (!VarveError.is(error) || !error.retriable) throw error;
}

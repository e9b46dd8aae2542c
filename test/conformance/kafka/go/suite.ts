import { deepStrictEqual } from 'node:assert/strict';
import { join } from 'node:path';
import { connect } from '../../../../src/client/main.ts';
import { until } from '../../../support/cluster-processes.ts';
import { BrokerProcess } from '../../../support/processes.ts';
import { installOnce, textOf } from '../../cache.ts';
import type { Suite } from '../../check.ts';
import { execute } from '../../command.ts';

const here = import.meta.dirname;

interface Prepared extends AsyncDisposable {
  readonly program: string;
  readonly broker: BrokerProcess;
}

export const kafkaGoSuite: Suite<Prepared> = {
  name: 'kafka-go',
  async prepare(folder) {
    const built = await installOnce(
      'kafka-go',
      textOf(here, '.go') + textOf(here, '.mod'),
      async (to) => {
        await execute('go', ['build', '-buildvcs=false', '-o', join(to, 'read'), '.'], {
          cwd: here,
        });
      },
    );
    const broker = new BrokerProcess(folder, '--set', 'log.cleaner.backoff.ms=100');
    broker.kafkaAddress = '127.0.0.1:0';
    await broker.start();
    return { program: join(built, 'read'), broker, [Symbol.asyncDispose]: () => broker.kill() };
  },
  checks: {
    'it reads a compacted topic that has empty batches in a row': async ({ program, broker }) => {
      await using client = await connect({ brokers: [broker.address] });
      const topic = 'compacted';
      const configs = {
        'cleanup.policy': 'compact',
        'max.compaction.lag.ms': '1',
        'min.cleanable.dirty.ratio': '0',
      };
      await client.admin().createTopic({ name: topic, partitionCount: 1, configs });
      const producer = client.producer({ key: 'string', value: 'string' });
      // The headers of a producer's last five batches stay when their records go.
      for (const [at, key] of ['first', 'a', 'a', 'a', 'a', 'end'].entries()) {
        await producer.send({ topic, key, value: `${at}` });
      }
      await until('the topic is compacted', async () => {
        const all = client.consumer({ topics: [topic], from: 'earliest', until: 'end' });
        return (await Array.fromAsync(all)).length === 3;
      });
      const read = await execute(program, [broker.kafkaAddress, topic]);
      deepStrictEqual(read.trim().split('\n'), ['0:first=0', '4:a=4', '5:end=5']);
    },
  },
};

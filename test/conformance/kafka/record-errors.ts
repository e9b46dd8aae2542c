import { deepStrictEqual } from 'node:assert/strict';
import { connect } from '../../../src/client/main.ts';
import { startBroker } from '../../../src/testing/main.ts';
import type { Suite } from '../check.ts';
import { execute } from '../command.ts';
import { confluentKafka } from './python-clients.ts';

/** So many that some of the invalid records come without a message. */
const RECORDS = 300;

async function prepare() {
  const { file: python } = await confluentKafka.prepare();
  const broker = await startBroker({ kafka: '127.0.0.1:0' });

  async function expectErrors(name: string, fault: object): Promise<void> {
    await using client = await connect({ brokers: [broker.address] });
    const configs = { 'cleanup.policy': 'compact', 'message.timestamp.after.max.ms': '60000' };
    await client.admin().createTopic({ name, partitionCount: 1, configs });
    const program = `${import.meta.dirname}/confluent-kafka/record-errors.py`;
    const args = [program, broker.kafkaAddress, name, `${RECORDS}`, JSON.stringify(fault)];
    deepStrictEqual(
      JSON.parse(await execute(python, args)),
      Array.from({ length: RECORDS }, (_, at) =>
        at % 2 ? 'INVALID_RECORD' : '_INVALID_DIFFERENT_RECORD',
      ),
    );
  }

  return { expectErrors, [Symbol.asyncDispose]: () => broker[Symbol.asyncDispose]() };
}

/** A producer can tell the invalid records of a refused batch from the others (KIP-467). */
export const recordErrorSuite: Suite<Awaited<ReturnType<typeof prepare>>> = {
  name: 'record errors',
  prepare,
  checks: {
    'librdkafka names the records without a key': ({ expectErrors }) =>
      expectErrors('keys', { key: null }),
    'librdkafka names the records with a bad timestamp': ({ expectErrors }) =>
      expectErrors('times', { timestamp: 2 ** 50 }),
  },
};

import { delay } from '../../../../src/base/env/abortable.ts';
import { Errors, type ProtocolError } from '../../../../src/base/model/errors.ts';
import { rpcStatusOfError } from '../../../../src/base/rpc/error-message.ts';
import { RpcError } from '../../../../src/base/rpc/transport.ts';
import { UNTIL_READABLE_END } from '../../../../src/client/consumer/consumer-options.ts';
import { anotherClient, brokerWorld, type ClusterOptions } from '../../../support/client-world.ts';
import { type LogLine, recordingLogger } from '../../../support/recording-logger.ts';

export const failedCall = (error: ProtocolError = Errors.NETWORK_EXCEPTION): RpcError =>
  new RpcError(rpcStatusOfError(error));

/**
 * Brokers on virtual time with the topics `in` and `out`, and a client whose calls a test can
 * disturb.
 */
export async function transactionWorld(partitionCount = 1, options: ClusterOptions = {}) {
  const settings = { 'offsets.topic.num.partitions': '1', ...options.settings };
  const world = await brokerWorld({ ...options, settings });
  const { run, wire } = world;
  const lines: LogLine[] = [];
  const connect = () => anotherClient(world, { logger: recordingLogger(lines) });
  const client = await connect();
  for (const name of ['in', 'out']) await world.cluster.addTopic(name, partitionCount);
  const plain = client.producer({ value: 'json' });
  const admin = client.admin();
  const producer = (more: object = {}) =>
    client.producer({ transactionalId: 'billing', value: 'json', ...more });
  const read = (topic = 'out', more: object = {}) =>
    run(
      Array.fromAsync(
        client.consumer({
          topics: [topic],
          from: 'earliest',
          ...UNTIL_READABLE_END,
          value: 'json',
          ...more,
        }),
      ),
    );
  return {
    ...world,
    client,
    admin,
    connect,
    producer,
    read,
    warnings: () =>
      lines
        .filter(({ level }) => level === 'warn')
        .map(({ message, fields }) => `${message} ${fields['err'] ?? ''}`.trim()),
    sleep: (ms: number, signal?: AbortSignal) => delay(ms, world.env.timers, signal),
    /** Sends numbers outside transactions, each to the partition of its remainder. */
    send: (values: readonly number[], topic = 'in') =>
      run(
        plain.sendBatch(
          values.map((value) => ({ topic, value, partition: value % partitionCount })),
        ),
      ),
    values: async (topic = 'out', more: object = {}) =>
      (await read(topic, more)).map(({ value }) => value),
    offsets: async () =>
      (await run(admin.describeGroup('g'))).partitions.map(({ offset }) => offset),
    count: (method: string): number => wire.calls.filter((each) => each === method).length,
    /** The next calls of a method fail: before the broker gets them, or in place of its answer. */
    lose(method: string, what: 'request' | 'answer', times = 1): void {
      let left = times;
      wire.aroundCall = async (called, send) => {
        if (called !== method || left-- <= 0) return await send();
        if (what === 'answer') await send().catch(() => {});
        throw failedCall();
      };
    },
    /** Stores a record in a transaction that stays open. The result ends it. */
    async leaveOpen(value: unknown, topic = 'out', more: object = {}) {
      const [stored, end] = [Promise.withResolvers<void>(), Promise.withResolvers<boolean>()];
      const done = producer({ transactionalId: 'slow', ...more })
        .transaction(async (tx) => {
          await tx.send({ topic, value, partition: 0 });
          stored.resolve();
          if (!(await end.promise)) throw new Error('aborted');
        })
        .then(
          () => 'committed',
          (error) => error.code ?? error.message,
        );
      await run(stored.promise);
      return (commits: boolean): Promise<string> => {
        end.resolve(commits);
        return run(done);
      };
    },
  };
}

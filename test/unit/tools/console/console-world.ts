import { openClient } from '../../../../src/client/client.ts';
import { openRehearsal } from '../../../../src/server/listeners/console-client.ts';
import type { ChangeName, Input, Output, UserApi } from '../../../../src/tools/console/api.ts';
import { type CallContext, calls } from '../../../../src/tools/console/calls.ts';
import { Session } from '../../../../src/tools/console/login/session.ts';
import { type LogLine, recordingLogger } from '../../../support/recording-logger.ts';
import { hostOf, ServerCluster } from '../../../support/server-cluster.ts';

/**
 * The calls of the console against a simulated cluster that has the topic `t` with three
 * partitions.
 */
export async function consoleWorld(ids: readonly number[] = [1]) {
  const cluster = new ServerCluster(1, ids);
  const run = <T>(promise: Promise<T>): Promise<T> => cluster.run(promise);
  await run(
    Promise.all(ids.map((id) => cluster.start(id, { 'offsets.topic.num.partitions': '1' }))),
  );
  const { env } = cluster.clients;
  const connect = (nodeId = 1) =>
    openClient({ brokers: [`${hostOf(nodeId)}:9095`] }, { env, transport: cluster.transport });
  const client = await run(connect());
  await run(client.admin().createTopic({ name: 't', partitionCount: 3 }));
  const lines: LogLine[] = [];
  const logger = recordingLogger(lines);
  const context: CallContext = {
    env,
    logger,
    connect,
    openRehearsal(who) {
      const { broker, routes } = [...cluster.nodes.values()].find(({ server }) => server)!.server!;
      return openRehearsal({ broker: broker!, routes: routes! }, who);
    },
    signal: new AbortController().signal,
    node: { nodeId: 1, version: '1', isReadOnly: false },
    who: { principal: 'User:ANONYMOUS', host: '::1' },
    session: new Session({ client, polling: client }, '', env, logger),
  };
  const call = <Name extends keyof UserApi>(
    name: Name,
    input: Input<Name>,
    other: Partial<CallContext> = {},
  ): Promise<Output<Name>> => run(calls[name](input, { ...context, ...other }));
  const preview = (change: ChangeName, input: unknown) => call('preview', { change, input });
  const pass = (ms: number) => cluster.pass(ms);
  const producer = client.producer();
  const startMs = env.clock.wallMs();
  let sent = 0;
  return {
    cluster,
    context,
    env,
    lines,
    call,
    preview,
    pass,
    startMs,
    /** Previews and confirms, and lets the change reach all nodes. */
    async make(change: ChangeName, input: unknown): Promise<string> {
      const { done } = await call('confirm', { token: (await preview(change, input)).token });
      await pass(1_000);
      return done;
    },
    /** Record N has the key `kN`, the time `startMs` + N, and lies in partition N % 3. */
    send: (count: number) =>
      run(
        Promise.all(
          Array.from({ length: count }, () => sent++).map((n) =>
            producer.send({
              topic: 't',
              partition: n % 3,
              key: `k${n}`,
              value: `v${n}.`,
              timestampMs: startMs + n,
            }),
          ),
        ),
      ),
  };
}

import { once } from 'node:events';
import http2 from 'node:http2';
import net from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { fetchMethod } from '../../src/base/rpc/api/log-service.ts';
import { connect } from '../../src/client/main.ts';
import { startServer } from '../../src/server/main.ts';
import { apiNamed, requestFrame } from '../support/kafka-requests.ts';
import { freePort } from '../support/ports.ts';
import { TemporaryFolder } from '../support/processes.ts';
import { grpcMessage } from '../support/raw-http2.ts';
import { recordingLogger } from '../support/recording-logger.ts';

const MIB = 1024 ** 2;

test('a stop does not wait for readers that take nothing', async () => {
  using folder = new TemporaryFolder();
  const [kafka, http] = [await freePort(), await freePort()];
  const server = await startServer({
    dataDir: folder.path,
    settings: {
      'grpc.listener': '127.0.0.1:0',
      'http.listener': '',
      'kafka.listeners': `PLAINTEXT://127.0.0.1:${kafka}`,
      'http.api.listener': `127.0.0.1:${http}`,
      'message.max.bytes': '12MiB',
      // No other limit ends them while the test runs.
      ...Object.fromEntries(
        ['shutdown.timeout', 'grpc.stalled.reader', 'kafka.stalled.reader'].map((key) => [
          `${key}.ms`,
          '1h',
        ]),
      ),
    },
    logger: recordingLogger([]),
  });
  const client = await connect({ brokers: [server.grpcAddress] });
  await client.admin().createTopic({ name: 't', partitionCount: 1 });
  await client.producer().send({ topic: 't', value: Buffer.alloc(10 * MIB) });
  await client.close();

  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: MIB }];
  const terms = { replicaId: -1, maxWaitMs: 0, minBytes: 1, maxBytes: MIB, isolationLevel: 0 };
  const fetch = requestFrame(apiNamed('Fetch'), 4, 1, {
    ...terms,
    topics: [{ topic: 't', partitions }],
  });
  const post = `POST /varve.records.v1.RecordService/Read HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: 13\r\n\r\n{"topic":"t"}`;
  for (const [port, request] of [
    [kafka, fetch],
    [http, post],
  ]) {
    const socket = net.connect(port, '127.0.0.1').on('error', () => {});
    onTestFinished(() => void socket.destroy());
    socket.write(request);
    await once(socket, 'readable');
  }

  // The link passes nothing back once it is frozen, not even its end.
  const upstream = net.connect(Number(server.grpcAddress.split(':')[1]), '127.0.0.1');
  const link = net.createServer((socket) =>
    socket
      .on('error', () => {})
      .pipe(upstream)
      .pipe(socket),
  );
  await once(link.listen(0, '127.0.0.1'), 'listening');
  const session = http2.connect(`http://127.0.0.1:${link.address().port}`).on('error', () => {});
  onTestFinished(() => void [session.destroy(), upstream.destroy(), link.close()]);
  const call = session.request({
    ':method': 'POST',
    ':path': fetchMethod.path,
    'content-type': 'application/grpc',
  });
  const position = {
    topic: 't',
    partition: 0,
    topicId: new Uint8Array(0),
    offset: 0,
    leaderEpoch: -1,
  };
  const credit = { correlationId: 1, creditBytes: 16 * MIB, maxPartitionBytes: MIB };
  const request = { ...credit, isolationLevel: 0, positions: [position], stops: [] };
  call.on('error', () => {}).write(grpcMessage(fetchMethod.request.encode(request)));
  await once(call, 'readable');
  upstream
    .on('error', () => {})
    .unpipe()
    .pause();

  await expect(server.close()).resolves.toBeUndefined();
});

import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import http2 from 'node:http2';
import net from 'node:net';
import { join } from 'node:path';
import tls from 'node:tls';
import { Compression } from '../../../src/base/codec/compression.ts';
import { fetchMethod } from '../../../src/base/rpc/api/log-service.ts';
import { type Client, connect } from '../../../src/client/main.ts';
import { BatchBuilder } from '../../../src/core/records/batch-builder.ts';
import { issue } from '../../../test/support/certificates.ts';
import { apiNamed, requestFrame, responseOf } from '../../../test/support/kafka-requests.ts';
import { grpcMessage } from '../../../test/support/raw-http2.ts';
import { RawKafkaClient } from '../../../test/support/raw-kafka.ts';
import { sleep } from '../../load/clock.ts';
import { type LoneRun, secondsSince, stateOf } from './lone-node.ts';

const MIB = 1024 ** 2;
const PORTS = { kafka: 9094, http: 9096 };
const PHASE_MS = 20_000;
const LARGE = randomBytes(900_000);
const READ_PATH = '/varve.records.v1.RecordService/Read';

/** What one kind of client does over and over. It resolves with the outcome, for the report. */
type Load = readonly [name: string, clients: number, step: (client: number) => Promise<unknown>];

/** All kinds of request at once. The node must live, serve a new producer, and stop soon. */
export const allRequests: LoneRun = {
  settingsIn(folder) {
    const { cert, key } = issue({ subject: ['CN=node'] });
    writeFileSync(join(folder, 'node.pem'), cert + key);
    return [
      ...['cert', 'key'].map((kind) => `kafka.tls.${kind}.file=${join(folder, 'node.pem')}`),
      `kafka.listeners=SSL://HOST:${PORTS.kafka}`,
      `http.api.listener=HOST:${PORTS.http}`,
    ];
  },
  async run(nodes) {
    const brokers = [nodes.address(1)];
    const crowd = new Crowd(nodes.address(1));
    const clients = await Promise.all(
      Array.from({ length: 8 }, () => connect({ brokers, clientId: 'healthy' })),
    );
    try {
      const admin = clients[0]!.admin();
      for (const name of ['large', 'packed', 'quiet'])
        await admin.createTopic({ name, partitionCount: 4 });
      for (const name of ['packed', 'quiet']) await admin.createQueue(name, { topics: [name] });
      const producers = clients.map((client) => client.producer({ deliveryTimeoutMs: 10_000 }));
      await producers[0]!.sendBatch(Array(40).fill({ topic: 'large', partition: 0, value: LARGE }));
      const [large, packed, tooPacked] = [
        batchOf(Compression.none, 1, LARGE),
        packedBatch(16),
        packedBatch(100),
      ];
      await crowd.produce('packed', packed);
      for (const client of clients)
        client
          .queue('packed')
          .run(() => {})
          .catch(() => {});
      const send = { topic: 'large', records: [{ value: LARGE.toString('base64', 0, 500_000) }] };
      crowd.begin([
        [
          'gRPC producers of 900 kB',
          32,
          (at) => producers[at % 8]!.send({ topic: 'large', value: LARGE }).then(() => 'ok'),
        ],
        ['Kafka producers of 900 kB, with TLS', 100, () => crowd.produce('large', large)],
        ['batches that decompress to 16 MiB', 2, () => crowd.produce('packed', packed)],
        ['batches that decompress to 100 MiB', 2, () => crowd.produce('packed', tooPacked)],
        ['HTTP sends of 500 kB', 32, () => crowd.post('Send', send)],
        ['HTTP reads of compressed batches', 32, () => crowd.post('Read', { topic: 'packed' })],
        ['frozen gRPC readers', 40, (at) => crowd.freezeGrpc(at % 8 === 0)],
        ['frozen Kafka readers, with TLS', 40, () => crowd.freezeKafka()],
        ['frozen HTTP readers', 40, () => crowd.freezeHttp()],
      ]);
      const check = async (when: string): Promise<void> => {
        await sleep(PHASE_MS);
        const startMs = performance.now();
        await using client = await connectToBusy(brokers);
        await client.producer().send({ topic: 'large', value: 'new' });
        const took = secondsSince(startMs);
        console.log(
          `  ${when}, a new producer has stored a record in ${took}; MiB: ${await stateOf(nodes, 1)}`,
        );
      };
      await check('under load');
      await check(`with ${await crowd.fillWithIdleWorkers()} idle workers, too`);
      for (const line of crowd.report()) console.log(`    ${line}`);
      crowd.isOver = true;
      const startMs = performance.now();
      await nodes.end(1, 'SIGTERM');
      console.log(`  it has stopped in ${secondsSince(startMs)}`);
    } finally {
      crowd.close();
      await Promise.allSettled(clients.map((client) => client.close()));
    }
  },
};

/** A first contact has only a few seconds, and the node shares its cores with the crowd. */
const connectToBusy = (brokers: string[], attempts = 20): Promise<Client> =>
  connect({ brokers }).catch((error) =>
    attempts > 1 ? connectToBusy(brokers, attempts - 1) : Promise.reject(error),
  );

function batchOf(compression: Compression, count: number, value: Uint8Array): Uint8Array {
  const builder = new BatchBuilder({ compression });
  for (let at = 0; at < count; at++) builder.append({ key: null, value, timestampMs: Date.now() });
  return builder.build();
}

const packedBatch = (mib: number): Uint8Array =>
  batchOf(Compression.zstd, 10 * mib, Buffer.alloc(100 * 1024, '{"status":"ok","value":0},'));

/** Clients that speak the protocols themselves, so that they can misbehave. */
class Crowd {
  isOver = false;
  readonly #grpc: string;
  readonly #host: string;
  readonly #open = new Set<net.Socket | http2.ClientHttp2Session>();
  readonly #outcomes = new Map<string, Map<string, number>>();

  constructor(grpc: string) {
    this.#grpc = grpc;
    this.#host = grpc.split(':')[0]!;
  }

  begin(loads: readonly Load[]): void {
    for (const [name, clients, step] of loads) {
      const counts = new Map<string, number>();
      this.#outcomes.set(name, counts);
      const repeat = async (at: number): Promise<void> => {
        for (; !this.isOver; await sleep(0)) {
          const outcome = `${await step(at).catch((error) => error.code ?? error.name)}`;
          counts.set(outcome, 1 + (counts.get(outcome) ?? 0));
        }
      };
      for (let at = 0; at < clients; at++) void repeat(at);
    }
  }

  report(): string[] {
    const texts = (counts: Map<string, number>) => [...counts].map(([how, n]) => `${n} ${how}`);
    return [...this.#outcomes].map(([name, counts]) => `${name}: ${texts(counts).join(', ')}`);
  }

  close(): void {
    this.isOver = true;
    for (const each of this.#open) each.destroy();
  }

  async produce(name: string, batch: Uint8Array): Promise<string> {
    const api = apiNamed('Produce');
    const topicData = [{ name, partitionData: [{ index: 0, records: [batch] }] }];
    const request = { transactionalId: null, acks: -1, timeoutMs: 10_000, topicData };
    const client = new RawKafkaClient(this.#kafka());
    const frame = await client.ask(requestFrame(api, 7, 1, request));
    client.socket.destroy();
    const code = frame && /"errorCode":(\d+)/.exec(JSON.stringify(responseOf(api, 7, frame)))![1];
    return code === '0' ? 'ok' : code === null ? 'cut off' : `error ${code}`;
  }

  async post(call: string, request: object): Promise<string> {
    const url = `http://${this.#host}:${PORTS.http}/varve.records.v1.RecordService/${call}`;
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(request) });
    await response.arrayBuffer();
    return response.ok ? 'ok' : `status ${response.status}`;
  }

  freezeGrpc(plainRecords: boolean): Promise<string> {
    const session = this.#keep(http2.connect(`http://${this.#grpc}`));
    const topic = plainRecords ? 'packed' : 'large';
    const position = {
      topic,
      partition: 0,
      topicId: new Uint8Array(0),
      offset: 0,
      leaderEpoch: -1,
    };
    const request = fetchMethod.request.encode({
      ...{ correlationId: 1, creditBytes: 16 * MIB, isolationLevel: 0, maxPartitionBytes: MIB },
      ...{ positions: [position], stops: [], plainRecords },
    });
    callOn(session, fetchMethod.path).write(grpcMessage(request));
    return frozenFor(session);
  }

  freezeKafka(): Promise<string> {
    const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 8 * MIB }];
    const terms = {
      replicaId: -1,
      maxWaitMs: 0,
      minBytes: 1,
      maxBytes: 8 * MIB,
      isolationLevel: 0,
    };
    const request = { ...terms, topics: [{ topic: 'large', partitions }] };
    const socket = this.#kafka();
    socket.write(Buffer.concat(Array(10).fill(requestFrame(apiNamed('Fetch'), 4, 1, request))));
    return frozenFor(socket);
  }

  freezeHttp(): Promise<string> {
    const socket = this.#keep(net.connect(PORTS.http, this.#host));
    socket.write(`GET ${READ_PATH}?topic=large HTTP/1.1\r\nhost: localhost\r\n\r\n`);
    return frozenFor(socket);
  }

  /** Opens the streams of workers that ask for nothing, until the node refuses one. */
  async fillWithIdleWorkers(): Promise<number> {
    let [count, isFull] = [0, false];
    while (!isFull) {
      const session = this.#keep(http2.connect(`http://${this.#grpc}`));
      // A node under load may end a handshake that takes too long. A dead one refuses the next.
      const failure = await once(session, 'remoteSettings').then(
        () => undefined,
        (error) => error,
      );
      if (failure?.code === 'ECONNRESET') continue;
      if (failure !== undefined) throw failure;
      for (let at = 0; at < 100; at++, count++)
        callOn(session, '/varve.v1.QueueService/Work').on('response', (headers) => {
          if (headers['grpc-status'] !== undefined) [count, isFull] = [count - 1, true];
        });
      await new Promise((resolve) => session.ping(resolve));
    }
    return count;
  }

  #kafka(): net.Socket {
    const options = { host: this.#host, port: PORTS.kafka, rejectUnauthorized: false };
    return this.#keep(tls.connect(options));
  }

  #keep<T extends net.Socket | http2.ClientHttp2Session>(connection: T): T {
    this.#open.add(connection);
    (connection as net.Socket)
      .on('error', () => {})
      .on('close', () => this.#open.delete(connection));
    return connection;
  }
}

const callOn = (session: http2.ClientHttp2Session, path: string): http2.ClientHttp2Stream =>
  session
    .request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc' })
    .on('error', () => {});

/** A frozen client does not notice when it is cut off, so another takes its place after a while. */
async function frozenFor(connection: { destroy(): void }): Promise<string> {
  await sleep(15_000);
  connection.destroy();
  return 'frozen for 15 s';
}

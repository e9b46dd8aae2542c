// Answers each `Consume` with the same ready bytes. No node can serve a caller faster on grpc-js.
import { Server, ServerCredentials, type sendUnaryData } from '@grpc/grpc-js';
import { recordMethods } from '../../src/base/rpc/api/record-service.ts';

const { path, response } = recordMethods.consume;
const records = Array.from({ length: Number(process.argv[2]) }, (_, offset) => ({
  key: Buffer.from(`key-${offset}`),
  value: Buffer.alloc(100, 'x'),
  headers: [],
  timestampMs: Date.now(),
  offset,
  topic: 'round-1',
  partition: 1,
  attempt: 0,
  jobId: 0,
}));
const result = Buffer.from(response.encode({ records, cursor: 'cursor', warnings: [] }));
const same = (bytes: Buffer): Buffer => bytes;

const server = new Server();
const serve = (_: unknown, respond: sendUnaryData<Buffer>): void => respond(null, result);
server.register(path, serve, same, same, 'unary');
server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (_, port) =>
  process.send!(`127.0.0.1:${port}`),
);
process.once('disconnect', () => server.forceShutdown());

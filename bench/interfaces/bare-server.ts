// Answers each `Send` at once. No node can serve that call with less CPU time on grpc-js.
import { fileURLToPath } from 'node:url';
import {
  Server,
  ServerCredentials,
  type ServiceDefinition,
  type sendUnaryData,
} from '@grpc/grpc-js';
import { loadSync } from '@grpc/proto-loader';

const file = new URL('../../proto/varve/records/v1/records.proto', import.meta.url);
const definition = loadSync(fileURLToPath(file), { longs: Number, defaults: true });
const server = new Server();
server.addService(definition['varve.records.v1.RecordService'] as ServiceDefinition, {
  Send: (_: unknown, respond: sendUnaryData<object>) =>
    respond(null, { positions: [{ partition: 1, offset: 1_000 }] }),
});
server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (_, port) =>
  console.log(JSON.stringify({ event: 'ready', grpc: `127.0.0.1:${port}` })),
);

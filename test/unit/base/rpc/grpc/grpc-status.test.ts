import { Metadata, type StatusObject } from '@grpc/grpc-js';
import { expect, test } from 'vitest';
import { Errors, UNCONFIRMED } from '../../../../../src/base/model/errors.ts';
import { errorOfRpcStatus, rpcStatusOfError } from '../../../../../src/base/rpc/error-message.ts';
import { fromGrpcStatus, toGrpcStatus } from '../../../../../src/base/rpc/grpc/grpc-status.ts';
import { RpcCode } from '../../../../../src/base/rpc/transport.ts';

const unavailable = (details: string): StatusObject => ({
  code: RpcCode.UNAVAILABLE,
  details,
  metadata: new Metadata(),
});
const failed = (reason: string): string =>
  `No connection established. Last error: ${reason}. Resolution note: `;

test('an outcome of ours comes back as it was sent', () => {
  const status = rpcStatusOfError(Errors.UNKNOWN_TOPIC_OR_PARTITION, 'there is no topic "x"');
  expect(fromGrpcStatus(toGrpcStatus(status))).toEqual(status);
});

test('the reason of a refusal outlasts the cut of a long message', () => {
  const status = rpcStatusOfError(UNCONFIRMED, 'x'.repeat(5_000));
  expect(errorOfRpcStatus(fromGrpcStatus(toGrpcStatus(status)))).toEqual(UNCONFIRMED);
});

test.each([
  [failed('Error: connect ECONNREFUSED 127.0.0.1:9095'), 'connect ECONNREFUSED 127.0.0.1:9095'],
  [
    failed('Error: unable to get local issuer certificate'),
    'unable to get local issuer certificate',
  ],
  [
    failed('Failed to connect (2026-11-21T12:36:13.279Z)'),
    'the peer closed the connection at once',
  ],
  [failed('Protocol error (2026-11-21T12:36:13.297Z)'), 'the peer does not speak HTTP/2'],
  [
    failed('Error: 40:error:0A00010B:SSL routines:tls_x:wrong version number:../a.c:78:\n'),
    'TLS failed: wrong version number',
  ],
  [
    'Name resolution failed for target dns:nope.invalid:9095',
    'the name of the host cannot be resolved',
  ],
  [
    'Deadline exceeded after 2.001s,name resolution: 0.001s,Waiting for LB pick',
    'no connection within 2.001 s',
  ],
  [
    'Deadline exceeded after 0.5s,name resolution: 0.001s,LB pick: 0.1s,remote_addr=127.0.0.1:9095',
    'no answer within 0.5 s',
  ],
  ['Connection dropped', 'the connection was lost'],
])('%j is told in plain words, and kept as the cause', (details, message) => {
  const { neverSent: _, isRefused: __, ...status } = fromGrpcStatus(unavailable(details));
  expect(status).toEqual({ code: RpcCode.UNAVAILABLE, message, cause: new Error(details) });
});

test.each([
  [failed('Error: connect ECONNREFUSED 127.0.0.1:9095'), true],
  ['Name resolution failed for target dns:nope.invalid:9095', true],
  ['Deadline exceeded after 2.001s,name resolution: 0.001s,Waiting for LB pick', true],
  ['Deadline exceeded after 0.5s,LB pick: 0.1s,remote_addr=127.0.0.1:9095', undefined],
  ['Connection dropped', undefined],
  ['the proxy is closed', undefined],
])('%j: that the call never left is said only when it is certain', (details, neverSent) => {
  expect(fromGrpcStatus(unavailable(details)).neverSent).toBe(neverSent);
});

test('that nobody listens is told from all else', () => {
  const refused = (details) => fromGrpcStatus(unavailable(details)).isRefused;
  expect(refused(failed('Error: connect ECONNREFUSED 127.0.0.1:9095'))).toBe(true);
  expect(refused(failed('Error: connect ETIMEDOUT 127.0.0.1:9095'))).toBeUndefined();
  expect(refused('Connection dropped')).toBeUndefined();
});

test('what was an error of grpc-js is the cause itself', () => {
  const status = Object.assign(new Error('14 UNAVAILABLE'), unavailable('Connection dropped'));
  expect(fromGrpcStatus(status).cause).toBe(status);
});

test('any other text stays as it is', () => {
  const status = fromGrpcStatus(unavailable('the proxy is closed'));
  expect(status).toEqual({ code: RpcCode.UNAVAILABLE, message: 'the proxy is closed' });
});

test.each([
  [RpcCode.INTERNAL, 'Received RST_STREAM with code 1'],
  [RpcCode.INTERNAL, 'Write error: Stream closed with error code NGHTTP2_REFUSED_STREAM'],
  [RpcCode.RESOURCE_EXHAUSTED, 'Bandwidth exhausted or memory limit exceeded'],
  [RpcCode.PERMISSION_DENIED, 'Protocol not secure enough'],
])('a reset is worth another attempt: %i, %s', (code, details) => {
  expect(fromGrpcStatus({ ...unavailable(details), code }).code).toBe(RpcCode.UNAVAILABLE);
});

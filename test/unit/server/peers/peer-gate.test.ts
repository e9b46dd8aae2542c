import { expect, test, vi } from 'vitest';
import { HandlerTable } from '../../../../src/base/rpc/method.ts';
import { emptyImage } from '../../../../src/core/metadata/image.ts';
import { checkGrpcListener } from '../../../../src/server/listeners/listener-policy.ts';
import { PeerGate, type PeerGateOptions } from '../../../../src/server/peers/peer-gate.ts';
import { type Issued, issue } from '../../../support/certificates.ts';
import { type LogLine, recordingLogger } from '../../../support/recording-logger.ts';

const authority = (name: string, by?: Issued) =>
  issue({ subject: [`CN=${name}`], isAuthority: true, ...(by && { by }) });
const [ca, other] = [authority('ca'), authority('other')];
const of = (name: string, ...names: string[]) => issue({ subject: [`CN=${name}`], by: ca, names });
const [own, peer, client] = [
  of('node-1', '10.0.0.1'),
  of('node-2', '10.0.0.2'),
  of('app', '10.0.0.9'),
];
const trusting = (...all: Issued[]) => ({
  ca: Buffer.from(all.map(({ cert }) => `# a comment\n${cert}`).join('')),
});
const enforcing = {
  ...emptyImage,
  brokerConfigs: new Map([[null, new Map([['access.mode', 'enforce']])]]),
};

function open(options: Partial<PeerGateOptions> = {}) {
  const log: LogLine[] = [];
  const defaults: PeerGateOptions = {
    peerListener: '10.0.0.1:9093',
    peerTlsMode: 'required',
    peerPrincipals: '',
    insecure: false,
    tls: { ...trusting(ca), cert: Buffer.from(own.cert) },
    clientTls: [undefined, trusting(ca)],
    principalRules: 'RULE:CN=(node.*)/$1/',
    subjectFormat: 'openssl',
    ownMode: 'off',
    addresses: ['10.0.0.2:9093'],
  };
  const gate = new PeerGate({ ...defaults, ...options }, recordingLogger(log), () => {});
  const table = new HandlerTable();
  table.streams.set('s', () => ({ onMessage() {}, onDrain() {}, onEnd() {}, onClose() {} }));
  gate.guard(table);
  const admit = ({ der }: Issued) =>
    table.admit!({ peer: '', connection: { isEncrypted: true, certificate: der } });
  return { gate, log, table, admit };
}

test.for<[string, Issued[], boolean]>([
  ['the same authority', [other, ca], true],
  ['one below that of the nodes', [authority('below', ca)], true],
  ['another one', [other], false],
])('clients of %s', ([, all, isRefused]) => {
  expect(open({ clientTls: [trusting(...all)] }).gate.whyNotEnforce !== undefined).toBe(isRefused);
});

test('a list names nodes by subject or by rule, and closes the hole in every mode', () => {
  const { gate, admit } = open({ peerPrincipals: 'User:CN=node-1; User:node-2' });
  expect(gate.whyNotEnforce).toBeUndefined();
  for (const node of [own, peer]) admit(node);
  for (const stranger of [client, of('node-3', '10.0.0.2')])
    expect(() => admit(stranger)).toThrow('is not in peer.principals');
});

test.for(['title=a', '2.5.4.12=#0c0161'])("with Kafka's spelling a list may say %s", (name) => {
  const { admit } = open({ subjectFormat: 'kafka', peerPrincipals: `User:node-1;User:${name}` });
  admit(issue({ subject: ['title=a'], by: ca }));
  expect(() => admit(issue({ subject: ['title=b'], by: ca }))).toThrow('is not in');
});

test('a node that comes to enforce with the hole open goes on, and takes only known nodes', () => {
  const { gate, admit, table, log } = open();
  const streams = [peer, client].map((who) => {
    const stream = { fail: vi.fn() };
    table.streams.get('s')!(stream as never, { admission: admit(who) } as never);
    return stream;
  });
  gate.follow(enforcing);
  expect(streams.map(({ fail }) => fail.mock.calls.length)).toEqual([0, 1]);
  for (const node of [peer, of('node-1')]) admit(node);
  expect(() => admit(client)).toThrow('User:CN=app is not in peer.principals');
  expect(JSON.stringify(log)).toContain('also signs clients');
});

test.for<Partial<PeerGateOptions>>([{ tls: undefined }, { peerTlsMode: 'dial', clientTls: [] }])(
  'an open peer listener gets one warning at enforce',
  (options) => {
    const { gate, log } = open({ insecure: true, ...options });
    for (const image of [emptyImage, enforcing, enforcing]) gate.follow(image);
    expect(log).toHaveLength(1);
  },
);

test.for<[Partial<PeerGateOptions>, RegExp]>([
  [{ ownMode: 'enforce' }, /^access.mode: .*also signs clients/],
  [{ peerPrincipals: 'User:node-2' }, /must name this node, too, which is User:CN=node-1/],
  [{ peerPrincipals: 'User:node-1,User:node-2' }, /semicolons/],
  [{ peerPrincipals: 'User:*' }, /not one principal/],
  [{ peerPrincipals: 'User:node-1', tls: undefined }, /needs TLS/],
  [{ peerTlsMode: 'accept' }, /keep insecure=true/],
  [{ peerTlsMode: 'dial', tls: undefined }, /needs peer.tls.cert.file/],
])('a node does not start with %j', ([options, reason]) => {
  expect(() => open(options)).toThrow(reason);
});

test.for<[object, object | undefined, RegExp]>([
  [{}, undefined, /neither TLS nor/],
  [{ tlsMode: 'optional' }, {}, /keep insecure=true/],
  [{ tlsMode: 'optional', insecure: true }, undefined, /needs grpc.tls.cert.file/],
  [{ tlsClientAuth: 'requested' }, {}, /grpc.tls.client.ca.file/],
])('a gRPC listener with %j and the certificates %j is refused', ([more, tls, reason]) => {
  const config = {
    grpcListener: '10.0.0.1:9095',
    insecure: false,
    tlsMode: 'required',
    tlsClientAuth: 'required',
  } as const;
  expect(() => checkGrpcListener({ ...config, ...more }, tls)).toThrow(reason);
});

import { expect, test, vi } from 'vitest';
import { readAuthorization } from '../../../../src/api/grpc/authorization.ts';
import { produceMethod } from '../../../../src/base/rpc/api/log-service.ts';
import { openStream } from '../../../../src/base/rpc/method.ts';
import { type Credentials, RpcCode } from '../../../../src/base/rpc/transport.ts';
import { accessOf } from '../../../support/access-world.ts';
import { issue } from '../../../support/certificates.ts';
import { anotherClient, brokerWorld } from '../../../support/client-world.ts';
import { basic, passwordOf, securedWorld } from '../../../support/secured-world.ts';
import { ApiWorld } from './api-world.ts';

const base64 = (...parts: (string | number)[]): string =>
  Buffer.concat(
    parts.map((part) => (typeof part === 'string' ? Buffer.from(part) : Buffer.of(part))),
  ).toString('base64');

test('a password may have colons, and the scheme any case', () => {
  expect(readAuthorization(`bASIC ${base64('zoë:a:b')}`)).toEqual({ name: 'zoë', password: 'a:b' });
});

test.for([
  ...[
    '',
    'Basic',
    'Basic ',
    'Bearer',
    'hunter2',
    'Digest hunter2',
    'Bearer hunter2 x',
    'Bearer\thunter2',
  ],
  ...[
    'Bearer hunter2\n',
    'Bearer hünter2',
    'Bearer hunter2, Bearer x',
    'Basic ann:hunter2',
    'Basic ====',
  ],
  ...[
    base64('hunter2'),
    base64(':hunter2'),
    base64('ann:'),
    base64('ann:', 0xff),
    `.${base64('a:hunter2')}`,
  ].map((text) => `Basic ${text}`),
])('the header %j is refused, and is not repeated', (header) => {
  expect(() => readAuthorization(header)).toThrow(/^(?!.*nter2).*must be/);
});

async function open(mode: string) {
  const grpc = await ApiWorld.open({ 'access.mode': mode });
  const access = accessOf(grpc.world);
  const certified = { isEncrypted: true, certificate: issue({ subject: ['CN=app'] }).der };
  const admit = (call: Partial<Credentials>): Promise<string | undefined> => {
    const whole = { peer: '10.0.0.1:5', connection: certified, ...call };
    return grpc.world.run((async () => (await grpc.api.handlers.admit!(whole))?.principal)());
  };
  return { ...access, grpc, admit };
}

test.for(['off', 'audit', 'enforce'])(
  'with mode %s a failed login falls back to nothing',
  async (mode) => {
    const { admit, setPassword } = await open(mode);
    await setPassword('ann', passwordOf('ann').password);
    expect([await admit({}), await admit({ authorization: basic('ann') })]).toEqual([
      'User:CN=app',
      'User:ann',
    ]);
    for (const call of [
      ...[basic('ann', 'wrong'), basic('bob'), 'Bearer x', ''].map((authorization) => ({
        authorization,
      })),
      { connection: { isEncrypted: true, certificateProblem: 'CERT_HAS_EXPIRED' } },
      { connection: { isEncrypted: false }, authorization: basic('ann') },
      { connection: { isEncrypted: false }, authorization: basic('ann'), peer: 'unknown' },
    ])
      await expect(admit(call)).rejects.toMatchObject({ error: { grpc: 'UNAUTHENTICATED' } });
  },
);

test("an open cluster ignores a proxy's header, and maps a certificate once for a connection", async () => {
  const { admit, logins } = await open('off');
  const mapped = vi.spyOn(logins, 'withCertificate');
  for (const authorization of ['Negotiate x', basic('ann')])
    expect(await admit({ authorization })).toBe('User:CN=app');
  expect(await admit({ authorization: 'Bearer x', connection: { isEncrypted: false } })).toBe(
    'User:ANONYMOUS',
  );
  expect(mapped).toHaveBeenCalledTimes(1);
});

test('when rights are switched on, a stranger loses its stream, and a client whose password was ignored goes on', async () => {
  const world = await brokerWorld({ settings: { 'super.users': 'User:root' } });
  await world.cluster.addTopic('t');
  const [stranger, root] = [
    await anotherClient(world),
    await anotherClient(world, { auth: passwordOf('root') }),
  ];
  const reading = Array.fromAsync(stranger.consumer({ topics: ['t'] })).catch(
    (error) => error.code,
  );
  const next = root
    .consumer({ topics: ['t'], value: 'string' })
    [Symbol.asyncIterator]()
    .next();
  await world.pass(1000);
  await world.run(root.admin().createUser('root', passwordOf('root').password));
  await world.run(root.admin().alterBrokerConfigs({ set: { 'access.mode': 'enforce' } }));
  await world.run(root.producer().send({ topic: 't', value: 'x' }));
  expect(await world.run(reading)).toBe('SASL_AUTHENTICATION_FAILED');
  expect(await world.run(next)).toMatchObject({ value: { value: 'x' } });
});

test('a stream that has ended watches nothing any more', async () => {
  const { grpc, world } = await open('audit');
  const { access } = world.broker.services;
  const onChange = access.onChange.bind(access);
  const watches = new Set<() => void>();
  vi.spyOn(access, 'onChange').mockImplementation((listener) => {
    const stop = onChange(listener);
    watches.add(stop);
    return () => watches.delete(stop) && stop();
  });
  const fetch = grpc.fetch();
  fetch.send({ 0: 0 });
  await fetch.received(1);
  expect(watches.size).toBe(2);
  fetch.send({}, { creditBytes: -1 });
  await fetch.closed();
  expect(watches.size).toBe(0);
});

test("a stream in a node's first milliseconds meets the mode that was set while the node was down", async () => {
  const { cluster, admin, run, env } = await securedWorld({ nodes: 2 });
  const { servers } = cluster;
  await run(admin.alterBrokerConfigs({ set: { 'access.mode': 'off' } }, { force: true }));
  await servers.pass(1000);
  await servers.stop(2);
  await run(admin.alterBrokerConfigs({ set: { 'access.mode': 'enforce' } }));
  const channel = servers.transport.connect(cluster.addresses[1]!, { maxMessageBytes: 1e6 });
  const outcomes = new Set<unknown>();
  const whileStarting = new Set<unknown>();
  const knock = (): void => {
    const seen = servers.node(2).server === undefined ? whileStarting : outcomes;
    const onMessage = () => void seen.add('let in');
    openStream(channel, produceMethod, {
      onMessage,
      onDrain() {},
      onEnd() {},
      onClose: ({ code }) => seen.add(code),
    });
    if (outcomes.size === 0) env.timers.after(0.2, knock);
  };
  knock();
  await cluster.startNode(2);
  expect([...whileStarting]).toEqual([RpcCode.UNAVAILABLE, RpcCode.UNAUTHENTICATED]);
  expect([...outcomes]).toEqual([RpcCode.UNAUTHENTICATED]);
});

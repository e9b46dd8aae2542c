import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, test, vi } from 'vitest';
import { ApiError, Errors } from '../../../../src/base/model/errors.ts';
import { apiNamed, framed, requestFrame, responseOf } from '../../../support/kafka-requests.ts';
import { codesIn, logIn, PASSWORD, requestOf } from '../../../support/kafka-rights.ts';
import { scramClient } from '../../../support/scram-client.ts';
import { tokenIssuer } from '../../../support/token-issuer.ts';
import { securedWorld } from './secured-world.ts';

const SCRAM = 'SCRAM-SHA-256';
const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString();
const frameOf = (api: string, version: number, given: object) =>
  requestFrame(apiNamed(api), version, 1, requestOf(api, given));

/** Only alice may describe the topic `t`. */
async function open(settings: Record<string, string> = {}) {
  const secured = await securedWorld(settings);
  await secured.world.createTopic('t');
  await secured.setPassword('alice', PASSWORD);
  await secured.setPassword('bob', PASSWORD);
  await secured.grant({ user: 'alice', consumer: 't' }, { user: 'oidc:alice', consumer: 't' });
  return secured;
}

const say = (kafka, message: string | Uint8Array) =>
  kafka.call('SaslAuthenticate', 2, { authBytes: Buffer.from(message) });

async function once(kafka, mechanism: string, message: string | Uint8Array) {
  await kafka.call('SaslHandshake', 1, { mechanism });
  return await say(kafka, message);
}

const mayDescribe = async (kafka): Promise<boolean> =>
  codesIn(await kafka.call('Metadata', 12, { name: 't' })).length === 0;

test.each([SCRAM, 'SCRAM-SHA-512'])(
  '%s gives a connection the rights of its user',
  async (mechanism) => {
    const kafka = (await open()).connect();
    await kafka.call('ApiVersions', 0, {});
    expect(await logIn(kafka.call, 'alice', PASSWORD, mechanism)).toMatchObject({
      errorCode: 0,
      sessionLifetimeMs: 0,
    });
    expect(await mayDescribe(kafka)).toBe(true);
    await kafka.world.pass(60_000);
    expect(kafka.wire.end).toBe('open');
  },
);

test('a request that comes in one packet with the login waits for its outcome', async () => {
  const { connect } = await open();
  for (const [password, responses] of [
    [PASSWORD, 3],
    ['wrong', 2],
  ] as const) {
    const kafka = connect();
    await kafka.send(
      frameOf('SaslHandshake', 1, { mechanism: 'PLAIN' }),
      frameOf('SaslAuthenticate', 1, { authBytes: Buffer.from(`\0alice\0${password}`) }),
      frameOf('Metadata', 12, { topics: null }),
    );
    await kafka.world.until(() => kafka.wire.frames.length === 3 || kafka.closed > 0);
    expect(kafka.wire.frames).toHaveLength(responses);
  }
});

test.each([
  [PASSWORD, 'open'],
  ['wrong', 'cut'],
])('after SaslHandshake 0 the messages are bare frames: %s', async (password, end) => {
  const kafka = (await open()).connect();
  const client = scramClient(SCRAM, 'alice', password);
  await kafka.call('SaslHandshake', 0, { mechanism: SCRAM });
  await kafka.send(framed(Buffer.from(client.first)));
  const { message, expected } = client.last(text(kafka.wire.frames[1].subarray(4)));
  await kafka.send(framed(Buffer.from(message)));
  await kafka.world.pass(1_000);
  expect(kafka.wire.end).toBe(end);
  expect(kafka.wire.frames.slice(2)).toEqual(end === 'open' ? [framed(Buffer.from(expected))] : []);
  if (end === 'open') expect(await mayDescribe(kafka)).toBe(true);
});

test.each([
  ['a wrong password', 'PLAIN', '\0alice\0wrong'],
  ['an unknown user', 'PLAIN', `\0carol\0${PASSWORD}`],
  ['an empty password', 'PLAIN', '\0alice\0'],
  ['an empty name', 'PLAIN', `\0\0${PASSWORD}`],
  ['an empty message', 'PLAIN', ''],
  ['a NUL too many', 'PLAIN', `\0alice\0${PASSWORD}\0`],
  ['a login as another user', 'PLAIN', `alice\0bob\0${PASSWORD}`],
  ['the anonymous user', 'PLAIN', '\0ANONYMOUS\0x'],
  ['bytes that are no text', 'PLAIN', Uint8Array.of(0, 0xff, 0, 0xfe)],
  ['a message of another mechanism', SCRAM, `\0alice\0${PASSWORD}`],
  ['channel binding', SCRAM, 'p=tls-unique,,n=alice,r=abc'],
  ['a login as another user', SCRAM, 'n,a=alice,n=bob,r=abc'],
  ['a last message first', SCRAM, 'c=biws,r=abc,p=AAAA'],
])('%s with %s fails late, and ends the connection', async (_, mechanism, message) => {
  const kafka = (await open()).connect();
  await kafka.call('SaslHandshake', 1, { mechanism });
  await kafka.send(frameOf('SaslAuthenticate', 1, { authBytes: Buffer.from(message) }));
  await kafka.world.pass(90);
  expect(kafka.wire.frames).toHaveLength(1);
  await kafka.world.until(() => kafka.wire.frames.length === 2);
  expect(responseOf(apiNamed('SaslAuthenticate'), 1, kafka.wire.frames[1]).errorCode).toBe(58);
  await kafka.turn();
  expect(kafka.wire).toMatchObject({ end: 'open', isPaused: true });
  await kafka.world.until(() => kafka.wire.end === 'cut');
  expect(kafka.refused).toEqual([expect.stringContaining('login failed')]);
  expect(kafka.memory.usedBytes).toBe(0);
  expect(JSON.stringify([kafka.refused, kafka.world.lines, kafka.world.audited])).not.toContain(
    PASSWORD,
  );
});

test('an unknown user gets the answer of a wrong password', async () => {
  const { connect } = await open();
  const wrong = await logIn(connect().call, 'alice', 'wrong');
  expect(wrong.errorCode).toBe(58);
  expect(await logIn(connect().call, 'carol')).toEqual(wrong);
});

test('a recorded exchange fails on another connection', async () => {
  const { connect } = await open();
  const client = scramClient(SCRAM, 'alice', PASSWORD);
  const [one, other] = [connect(), connect()];
  const { message } = client.last(text((await once(one, SCRAM, client.first)).authBytes));
  expect((await say(one, message)).errorCode).toBe(0);
  await once(other, SCRAM, client.first);
  expect((await say(other, message)).errorCode).toBe(58);
});

test('a user who is deleted between two messages does not get in', async () => {
  const { connect, deleteUser } = await open();
  const kafka = connect();
  const client = scramClient(SCRAM, 'alice', PASSWORD);
  const { authBytes } = await once(kafka, SCRAM, client.first);
  await deleteUser('alice');
  expect((await say(kafka, client.last(text(authBytes)).message)).errorCode).toBe(58);
});

test.each([
  ['GSSAPI', {}, {}, [SCRAM, 'SCRAM-SHA-512', 'PLAIN']],
  ['plain', {}, {}, [SCRAM, 'SCRAM-SHA-512', 'PLAIN']],
  ['OAUTHBEARER', {}, {}, [SCRAM, 'SCRAM-SHA-512', 'PLAIN']],
  [SCRAM, { 'sasl.enabled.mechanisms': 'SCRAM-SHA-512' }, {}, ['SCRAM-SHA-512']],
  ['PLAIN', {}, { peer: '192.0.2.1' }, [SCRAM, 'SCRAM-SHA-512']],
])(
  'the mechanism %s is refused with %j from %j',
  async (mechanism, settings, place, mechanisms) => {
    const kafka = (await open(settings)).connect(place);
    expect(await kafka.call('SaslHandshake', 1, { mechanism })).toEqual({
      errorCode: 33,
      mechanisms,
    });
    expect(kafka.wire.end).toBe('cut');
  },
);

test('PLAIN from another machine works over TLS', async () => {
  const kafka = (await open()).connect({ peer: '192.0.2.1', encryption: {} });
  await once(kafka, 'PLAIN', `\0alice\0${PASSWORD}`);
  expect(await mayDescribe(kafka)).toBe(true);
});

test.each([
  ['SaslHandshake', 1, { mechanism: 'PLAIN' }, [34]],
  ['ApiVersions', 0, {}, null],
  ['Metadata', 12, { topics: null }, null],
])('%s in the middle of a login ends the connection', async (api, version, given, codes) => {
  const kafka = (await open()).connect();
  await once(kafka, SCRAM, scramClient(SCRAM, 'alice', PASSWORD).first);
  const response = await kafka.call(api, version, given);
  expect(response && codesIn(response)).toEqual(codes);
  expect(kafka.wire.end).toBe('cut');
});

test('SaslAuthenticate without a handshake ends the connection', async () => {
  const kafka = (await open()).connect();
  expect((await say(kafka, `\0alice\0${PASSWORD}`)).errorCode).toBe(34);
  expect(kafka.wire.end).toBe('cut');
});

test('a listener without SASL refuses a login, and checks its clients as ANONYMOUS', async () => {
  const { connect, grant } = await open();
  const kafka = connect({ needsSasl: false });
  expect((await once(kafka, 'PLAIN', `\0alice\0${PASSWORD}`)).errorCode).toBe(34);
  expect(await mayDescribe(kafka)).toBe(false);
  await grant({ user: 'ANONYMOUS', consumer: 't' });
  expect(await mayDescribe(kafka)).toBe(true);
});

test('a SASL listener needs a login also while access control is off', async () => {
  const kafka = (await open({ 'access.mode': 'off' })).connect();
  expect(await kafka.call('Metadata', 12, { topics: null })).toBeNull();
});

test.each([
  ['is silent', async () => {}],
  ['keeps asking for versions', (kafka) => kafka.call('ApiVersions', 0, {})],
  ['sends a byte now and then', (kafka) => kafka.send(Uint8Array.of(kafka.sent++ === 2 ? 1 : 0))],
])('a client that %s has 10 s', async (_, act) => {
  const kafka = Object.assign((await open()).connect(), { sent: 0 });
  for (let second = 0; second < 9; second++) {
    await act(kafka);
    await kafka.world.pass(1_000);
  }
  expect(kafka.wire.end).toBe('open');
  await kafka.world.pass(1_100);
  expect(kafka.refused).toEqual(['no login: the client has not logged in within 10000 ms']);
});

test.each([undefined, 0, 1])(
  'a frame above 64 KiB is refused by its size, after handshake %s',
  async (version) => {
    const kafka = (await open()).connect();
    if (version !== undefined) await kafka.call('SaslHandshake', version, { mechanism: 'PLAIN' });
    await kafka.send(Uint8Array.of(0, 1, 0, 1));
    expect(kafka.refused).toEqual([expect.stringContaining('before a login the limit is 65536')]);
  },
);

test('that limit ends with the login', async () => {
  const kafka = await (await open()).connectAs('alice');
  const topics = ['a', 'b', 'c'].map((letter) => ({ name: letter.repeat(30_000) }));
  expect((await kafka.call('DescribeTopicPartitions', 0, { topics })).topics).toHaveLength(3);
});

test.each([Errors.BROKER_OVERLOADED, Errors.STALE_METADATA])(
  '$name does not look like a wrong password',
  async (error) => {
    const { connect, logins } = await open();
    vi.spyOn(logins, 'sasl').mockReturnValue(() => Promise.reject(new ApiError(error)));
    expect(await once(connect(), 'PLAIN', `\0alice\0${PASSWORD}`)).toBeNull();
  },
);

test('a deleted user loses its connections, and a new password closes none', async () => {
  const { connectAs, deleteUser, setPassword } = await open();
  const [alice, bob] = [await connectAs('alice'), await connectAs('bob')];
  await setPassword('bob', 'another');
  await deleteUser('alice');
  expect(alice.refused).toEqual(['login ended: user "alice" has been deleted']);
  expect(bob.wire.end).toBe('open');
});

test('stale metadata close connections with and without a login', async () => {
  const { connect, connectAs, world } = await open({ 'access.max.staleness.ms': '10000' });
  const connections = [await connectAs('alice'), connect({ needsSasl: false })];
  const { access } = world.broker.services;
  vi.spyOn(access, 'staleness', 'get').mockReturnValue(new ApiError(Errors.STALE_METADATA));
  // Any change of the rules makes the logins look again.
  await world.run(
    world.controller.alterQuotas({
      changes: [{ entity: { user: 'x' }, rates: [{ key: 'producer_byte_rate', value: 1 }] }],
      validateOnly: false,
    }),
  );
  expect(connections.map(({ wire }) => wire.end)).toEqual(['cut', 'cut']);
});

test('a connection that closes during its login leaves no watch behind', async () => {
  const { connect, logins, world } = await open();
  const watch = vi.spyOn(logins, 'watch');
  const { promise, resolve } = Promise.withResolvers();
  vi.spyOn(logins, 'sasl').mockReturnValue(() => promise);
  const kafka = connect();
  await kafka.send(
    frameOf('SaslHandshake', 1, { mechanism: 'PLAIN' }),
    frameOf('SaslAuthenticate', 1, {}),
  );
  await world.pass(11_000);
  resolve({ reply: new Uint8Array(0), login: { principal: 'User:alice', expiresMs: Infinity } });
  await kafka.turn();
  expect([kafka.closed, watch.mock.calls]).toEqual([1, []]);
});

const RENEWING = { 'connections.max.reauth.ms': '5000' };

test('a session lasts as long as its answer says, and a new login prolongs it', async () => {
  const kafka = (await open(RENEWING)).connect();
  for (let round = 0; round < 3; round++) {
    expect((await logIn(kafka.call, 'alice')).sessionLifetimeMs).toBe(5_000);
    await kafka.world.pass(4_500);
    expect(await mayDescribe(kafka)).toBe(true);
  }
  await kafka.world.pass(500);
  expect(await kafka.call('Metadata', 12, { name: 't' })).toBeNull();
  expect(kafka.refused).toEqual([expect.stringContaining('no login')]);
});

test('an idle connection outlasts its session, and goes on after a new login', async () => {
  const kafka = await (await open(RENEWING)).connectAs('alice');
  await kafka.world.pass(20_000);
  expect((await logIn(kafka.call, 'alice')).errorCode).toBe(0);
  expect(await mayDescribe(kafka)).toBe(true);
});

test('a handshake alone does not prolong a session', async () => {
  const kafka = await (await open(RENEWING)).connectAs('alice');
  await kafka.call('SaslHandshake', 1, { mechanism: SCRAM });
  expect(await mayDescribe(kafka)).toBe(true);
  await kafka.world.pass(5_000);
  expect(await kafka.call('Metadata', 12, { name: 't' })).toBeNull();
  expect(kafka.wire.end).toBe('cut');
});

test('an expired session gets no answer, also if the clock has jumped', async () => {
  const kafka = await (await open(RENEWING)).connectAs('alice');
  const { clock } = kafka.world.machine.env;
  vi.spyOn(clock, 'wallMs').mockReturnValue(clock.wallMs() + 5_000);
  expect(await kafka.call('Metadata', 12, { name: 't' })).toBeNull();
});

test.each([
  ['another user', 'alice', PASSWORD],
  ['a wrong password', 'bob', 'wrong'],
])('a new login with %s ends the connection', async (_, user, password) => {
  const kafka = await (await open()).connectAs('bob');
  expect((await logIn(kafka.call, user, password)).errorCode).toBe(58);
  expect(kafka.wire.end).toBe('cut');
});

test('two new logins within a second end the connection', async () => {
  const kafka = await (await open()).connectAs('alice');
  expect((await logIn(kafka.call, 'alice')).errorCode).toBe(0);
  expect(await kafka.call('SaslHandshake', 1, { mechanism: SCRAM })).toBeNull();
});

test('a new login cannot use bare frames', async () => {
  const kafka = await (await open()).connectAs('alice');
  expect((await kafka.call('SaslHandshake', 0, { mechanism: SCRAM })).errorCode).toBe(34);
});

const issuer = tokenIssuer();
const bearer = (token: string): string => `n,,\x01auth=Bearer ${token}\x01\x01`;

async function withTokens(hasKeys = true) {
  const secured = await open(issuer.settings('file:///keys.json'));
  const { files, clock } = secured.world.machine.env;
  const read = files.readFile.bind(files);
  if (hasKeys)
    vi.spyOn(files, 'readFile').mockImplementation(async (path) =>
      path === '/keys.json' ? Buffer.from(issuer.keys) : await read(path),
    );
  /** Signatures are checked in real time, while virtual time stands still. */
  const logInWith = async (token: string) => {
    const kafka = secured.connect();
    await kafka.call('SaslHandshake', 1, { mechanism: 'OAUTHBEARER' });
    const { audited } = secured.world;
    const before = audited.length;
    const respond = () =>
      kafka.wire.frames[1] && responseOf(apiNamed('SaslAuthenticate'), 1, kafka.wire.frames[1]);
    await kafka.send(frameOf('SaslAuthenticate', 1, { authBytes: Buffer.from(bearer(token)) }));
    await vi.waitUntil(
      async () => {
        await kafka.turn();
        return audited.length > before;
      },
      { timeout: 20_000, interval: 10 },
    );
    await secured.world.pass(300);
    return { kafka, response: respond() };
  };
  return { logInWith, nowMs: clock.wallMs() };
}

test('a token opens a connection until it expires', async () => {
  const { logInWith, nowMs } = await withTokens();
  const { kafka, response } = await logInWith(issuer.token('alice', nowMs + 60_000));
  expect(response.sessionLifetimeMs / 60_000).toBeCloseTo(1, 1);
  expect(await mayDescribe(kafka)).toBe(true);
  await kafka.world.pass(61_000);
  expect(await kafka.call('Metadata', 12, { name: 't' })).toBeNull();
  expect(kafka.wire.end).toBe('cut');
});

test.each([
  ['has expired', issuer, -5_000],
  ['another key has signed', tokenIssuer(), 60_000],
])('a token that %s fails', async (_, signer, lifeMs) => {
  const { logInWith, nowMs } = await withTokens();
  const { kafka, response } = await logInWith(signer.token('alice', nowMs + lifeMs));
  expect([response.errorCode, kafka.wire.end]).toEqual([58, 'cut']);
});

test('keys that cannot be read do not look like a wrong token', async () => {
  const { logInWith, nowMs } = await withTokens(false);
  const { kafka, response } = await logInWith(issuer.token('alice', nowMs + 60_000));
  expect([response, kafka.wire.end]).toEqual([undefined, 'cut']);
});

const certificate = new X509Certificate(
  readFileSync(new URL('../../../fixtures/tls/client.crt', import.meta.url)),
).raw;

test('a certificate names the user, but not at a SASL listener', async () => {
  const { connect, grant } = await open();
  await grant({ user: 'CN=varve test client', consumer: 't' });
  expect(await mayDescribe(connect({ needsSasl: false, encryption: { certificate } }))).toBe(true);
  expect(await mayDescribe(connect({ needsSasl: false, encryption: {} }))).toBe(false);
  expect(
    await connect({ encryption: { certificate } }).call('Metadata', 12, { name: 't' }),
  ).toBeNull();
});

test('a certificate that no rule matches does not become anonymous', async () => {
  const { connect } = await open({ 'ssl.principal.mapping.rules': 'RULE:^O=(.*)$/$1/' });
  const kafka = connect({ needsSasl: false, encryption: { certificate } });
  expect(kafka.refused).toEqual([expect.stringContaining('login failed: no rule')]);
});

test('a fetch waits no longer than its session, and one behind it is not served', async () => {
  const kafka = await (await open(RENEWING)).connectAs('alice');
  const asked = { topic: 't', partitionMaxBytes: 1_000, forgottenTopicsData: [] };
  const fetch = frameOf('Fetch', 11, { ...asked, maxWaitMs: 20_000, minBytes: 1 });
  const before = kafka.wire.frames.length;
  await kafka.send(fetch, fetch);
  await kafka.world.pass(4_000);
  expect(kafka.wire.frames).toHaveLength(before);
  await kafka.world.pass(1_100);
  expect([kafka.wire.frames.length - before, kafka.wire.end]).toEqual([1, 'cut']);
});

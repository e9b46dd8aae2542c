import { createHmac, generateKeyPairSync, type KeyObject, sign } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { parseSettings } from '../../../../src/base/config/parse-settings.ts';
import type { Timers } from '../../../../src/base/env/ports.ts';
import { CheckQueue } from '../../../../src/core/login/check-queue.ts';
import { checkTokenSettings } from '../../../../src/core/login/issuers.ts';
import { ExpiredToken, LoginError } from '../../../../src/core/login/login.ts';
import { type LoginConfig, loginSettings } from '../../../../src/core/login/login-config.ts';
import { Tokens } from '../../../../src/core/login/tokens.ts';
import { type LogLine, recordingLogger } from '../../../support/recording-logger.ts';

const NOW = 1_800_000_000;
const [first, second] = [1, 2].map(() => generateKeyPairSync('ec', { namedCurve: 'P-256' }));
const jwk = (key: KeyObject, kid: string) => ({ ...key.export({ format: 'jwk' }), kid });
const encoded = (part: unknown): string => Buffer.from(JSON.stringify(part)).toString('base64url');
const CLAIMS = { iss: 'https://issuer.test', aud: 'varve', sub: 'ann', exp: NOW + 3600 };
const CONFIG: LoginConfig = {
  ...parseSettings(loginSettings, new Map()),
  jwksUrl: new URL('keys.json', import.meta.url).href,
  issuer: CLAIMS.iss,
  audiences: ['varve'],
};

function token(claims: object = {}, header: object = {}, key = first!.privateKey): string {
  const signed = `${encoded({ alg: 'ES256', kid: '1', ...header })}.${encoded({ ...CLAIMS, ...claims })}`;
  const signature = sign('sha256', Buffer.from(signed), { key, dsaEncoding: 'ieee-p1363' });
  return `${signed}.${signature.toString('base64url')}`;
}

function open(config: Partial<LoginConfig> = {}) {
  const state = {
    passedMs: 0,
    reads: 0,
    keys: [jwk(first!.publicKey, '1')] as object[] | undefined,
  };
  const clock = { wallMs: () => NOW * 1000 + state.passedMs, monotonicMs: () => state.passedMs };
  const timers = { after: (_: number, fn: () => void) => setImmediate(fn) } as unknown as Timers;
  const readFile = async (): Promise<Uint8Array> => {
    state.reads++;
    if (state.keys === undefined) throw new Error('ENOENT');
    return Buffer.from(JSON.stringify({ keys: state.keys }));
  };
  const log: LogLine[] = [];
  /** The timers of a fetch by their delay. A test fires them. */
  const due = new Map<number, () => void>();
  const after = (ms: number, fire: () => void) => {
    due.set(ms, fire);
    return { cancel: () => due.delete(ms) };
  };
  const deps = { clock, timers: { after }, files: { readFile }, logger: recordingLogger(log) };
  const tokens = new Tokens({ ...CONFIG, ...config }, deps, new CheckQueue({ clock, timers }));
  return { state, log, due, check: (text: string) => tokens.check('10.0.0.1', text) };
}

/** A provider on this machine, which counts its requests. */
async function provider(respond: () => object | 'hangs' | undefined) {
  const asked: string[] = [];
  const server = createServer(({ url }, response) => {
    asked.push(url!);
    if (respond() === 'hangs') return;
    response.writeHead(respond() === undefined ? 503 : 200).end(JSON.stringify(respond()));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return { asked, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/keys` };
}

test('a token names its user behind a prefix, and lasts until its expiry with the skew', async () => {
  const login = { principal: 'User:oidc:ann', expiresMs: (NOW + 3630) * 1000 };
  expect(await open().check(token({ aud: ['other', 'varve'] }))).toEqual(login);
});

test.for(['email', 'phone_number'])('an unverified %s names no user', async (subjectClaim) => {
  const { check } = open({ subjectClaim });
  const claiming = (verified: unknown): string =>
    token({ [subjectClaim]: 'bob', [`${subjectClaim}_verified`]: verified });
  for (const verified of [true, 'true', undefined])
    expect(await check(claiming(verified))).toMatchObject({ principal: 'User:oidc:bob' });
  for (const verified of [false, 'false', null, 0])
    await expect(check(claiming(verified))).rejects.toThrow(
      `"${subjectClaim}_verified" is not true`,
    );
  expect(await open().check(claiming(false))).toMatchObject({ principal: 'User:oidc:ann' });
});

const unsigned = (alg: string): string => `${encoded({ alg, kid: '1' })}.${encoded(CLAIMS)}`;
const publicPem = first!.publicKey.export({ type: 'spki', format: 'pem' });
const withPublicKey = createHmac('sha256', publicPem).update(unsigned('HS256')).digest('base64url');
const [head, , signature] = token().split('.');

test.for<[string, string, string]>([
  ['alg none', `${unsigned('none')}.`, 'must be signed with'],
  ['alg None', `${unsigned('None')}.`, 'must be signed with'],
  ['no alg', token({}, { alg: undefined }), 'must be signed with'],
  ['HS256 with the public key', `${unsigned('HS256')}.${withPublicKey}`, 'must be signed with'],
  ['an algorithm that is not listed', token({}, { alg: 'ES384' }), 'must be signed with'],
  ['the algorithm of another kind of key', token({}, { alg: 'RS256' }), 'names no key'],
  ['an empty signature', `${unsigned('ES256')}.`, 'signature of the token is wrong'],
  [
    'a signature of zeros',
    `${unsigned('ES256')}.${'A'.repeat(86)}`,
    'signature of the token is wrong',
  ],
  ['changed claims', `${head}.${encoded({ ...CLAIMS, sub: 'root' })}.${signature}`, 'is wrong'],
  ['another key', token({}, {}, second!.privateKey), 'signature of the token is wrong'],
  [
    'a key of its own',
    token({}, { jwk: jwk(second!.publicKey, '1') }, second!.privateKey),
    'is wrong',
  ],
  ['an unknown kid', token({}, { kid: '../../keys' }), 'names no key'],
  ['an unknown critical header', token({}, { crit: ['x'], x: 1 }), 'not a signed JSON Web Token'],
  ['another issuer', token({ iss: 'https://issuer.test.evil' }), '"iss"'],
  ['no issuer', token({ iss: undefined }), '"iss"'],
  ['another audience', token({ aud: ['varve2'] }), '"aud"'],
  ['no audience', token({ aud: undefined }), '"aud"'],
  ['another client and no audience', token({ aud: undefined, client_id: 'other' }), '"client_id"'],
  ['the right client and another audience', token({ aud: 'other', client_id: 'varve' }), '"aud"'],
  ['no expiry', token({ exp: undefined }), '"exp"'],
  ['an expiry that is text', token({ exp: `${NOW + 60}` }), '"exp"'],
  ['an expiry in the past', token({ exp: NOW - 31 }), 'has expired'],
  ['a start in the future', token({ nbf: NOW + 31 }), '"nbf"'],
  ['no subject', token({ sub: undefined }), 'no claim "sub"'],
  ['a subject that is a list', token({ sub: ['root'] }), 'no claim "sub"'],
  ['a subject with a line break', token({ sub: 'a\nb' }), 'no user may have'],
  ['one part', 'opaque-secret', 'not a signed JSON Web Token'],
  ['five parts', `${token()}.a.b`, 'not a signed JSON Web Token'],
  ['too many characters', token({ more: 'x'.repeat(20_000) }), 'at most'],
])('a token with %s is refused, and is not repeated', async ([, text, reason]) => {
  const error = await open()
    .check(text)
    .catch((thrown: Error) => thrown);
  expect(error).toBeInstanceOf(LoginError);
  expect((error as Error).message).toContain(reason);
  expect((error as Error).message).not.toContain(text.slice(-13));
});

test.for(['*', 'ANONYMOUS'])('without a prefix the subject %s is refused', async (sub) => {
  await expect(open({ subjectPrefix: '' }).check(token({ sub }))).rejects.toThrow(
    'no user may have',
  );
});

test('a cluster without the address of the keys refuses every token', async () => {
  await expect(open({ jwksUrl: '' }).check(token())).rejects.toThrow('takes no tokens');
});

test('the broker asks no address that a token names', async () => {
  const { url, asked } = await provider(() => ({ keys: [jwk(second!.publicKey, '2')] }));
  const text = token({}, { kid: '2', jku: url, x5u: url }, second!.privateKey);
  await expect(open().check(text)).rejects.toThrow('names no key');
  expect(asked).toEqual([]);
});

test('a token that has passed is refused after its expiry', async () => {
  const { state, check } = open();
  const text = token({ exp: NOW + 10 });
  await check(text);
  state.passedMs = 41_000;
  await expect(check(text)).rejects.toBeInstanceOf(ExpiredToken);
});

test('after a rotation the new key counts, and the old one no longer', async () => {
  const { state, check } = open();
  const [old, fresh] = [token(), token({}, { kid: '2' }, second!.privateKey)];
  await check(old);
  await expect(check(fresh)).rejects.toThrow('names no key');
  state.keys = [jwk(second!.publicKey, '2')];
  state.passedMs = 5_000;
  await check(fresh);
  await expect(check(token({ sub: 'bob' }))).rejects.toThrow('names no key');
  state.passedMs = 600_000;
  await expect(check(old)).rejects.toThrow('names no key');
});

test('while the provider is down, clients are told to retry, and it is not flooded', async () => {
  let keys: object | undefined;
  const { url, asked } = await provider(() => keys);
  const { state, check, log } = open({ jwksUrl: url });
  for (let i = 0; i < 5; i++)
    await expect(check(token())).rejects.toMatchObject({ error: { retriable: true } });
  expect([asked.length, log.length]).toEqual([1, 1]);
  keys = { keys: state.keys };
  state.passedMs = 5_000;
  expect(await check(token())).toMatchObject({ principal: 'User:oidc:ann' });
});

test('a token without an audience counts by its client', async () => {
  const login = await open().check(token({ aud: undefined, client_id: 'varve' }));
  expect(login.principal).toBe('User:oidc:ann');
});

const KEYS = { keys: [jwk(first!.publicKey, '1')] };
const DAY_MS = 86_400_000;

test.for<[string, object | undefined]>([
  ['an error', undefined],
  ['no key set', { message: 'maintenance' }],
  ['too many bytes', { keys: [], more: 'x'.repeat(1024 * 1024) }],
])('while the provider answers with %s, its keys count for a day', async ([, failure]) => {
  let response: object | undefined = KEYS;
  const { state, check, log } = open({ jwksUrl: (await provider(() => response)).url });
  const text = token({ exp: NOW + 1e6 });
  await check(text);
  [response, state.passedMs] = [failure, DAY_MS - 5_000];
  await check(text);
  expect(log).toHaveLength(1);
  state.passedMs = DAY_MS;
  await expect(check(text)).rejects.toThrow('cannot get the keys');
});

test('a known key does not wait for a provider that hangs, and can be withdrawn afterwards', async () => {
  let response: object | 'hangs' = KEYS;
  const { url, asked } = await provider(() => response);
  const { state, check, due } = open({ jwksUrl: url });
  const text = token();
  await check(text);
  [response, state.passedMs] = ['hangs', 600_000];
  const [known, unknown] = [check(text), check(token({}, { kid: '2' }))];
  await expect.poll(() => asked.length, { timeout: 30_000 }).toBe(2);
  due.get(1_000)!();
  await known;
  due.get(5_000)!();
  await expect(unknown).rejects.toThrow('cannot get the keys');
  [response, state.passedMs] = [{ keys: [] }, 605_000];
  await expect(check(text)).rejects.toThrow('names no key');
  expect(asked).toHaveLength(3);
});

test('a stranger who makes the broker ask a provider that is down shuts nobody out', async () => {
  const { state, check } = open();
  await check(token());
  [state.keys, state.passedMs] = [undefined, 5_000];
  await expect(check(token({}, { kid: '9' }))).rejects.toThrow('cannot get the keys');
  expect(await check(token({ sub: 'bob' }))).toMatchObject({ principal: 'User:oidc:bob' });
});

test.for<[Partial<LoginConfig>, string]>([
  [{ jwksUrl: 'http://issuer.test/keys' }, 'jwks.endpoint.url'],
  [{ jwksUrl: 'keys.json' }, 'jwks.endpoint.url'],
  [{ issuer: '' }, 'expected.issuer'],
  [{ audiences: [] }, 'expected.audience'],
])('the settings %j are refused', ([config, key]) => {
  expect(() => checkTokenSettings({ ...CONFIG, ...config })).toThrow(key);
});

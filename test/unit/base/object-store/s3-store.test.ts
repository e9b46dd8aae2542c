import { hash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { HttpRequest } from '../../../../src/base/env/http-request.ts';
import { NodeRandom } from '../../../../src/base/env/node-random.ts';
import { S3Store } from '../../../../src/base/object-store/s3-store.ts';
import { TemporaryFolder } from '../../../support/processes.ts';

/**
 * Conformance has a real server. These answers are those that it does not give on demand. No
 * request leaves the loopback.
 */

const KEYS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' };
const timers = {
  after(_: number, fire: () => void) {
    setImmediate(fire);
    return { cancel() {}, unref() {} };
  },
  nextTurn: (run: () => void) => void setImmediate(run),
};

type Response = readonly [status: number, body?: string, headers?: Record<string, string>] | Error;

function storeAt(
  location: string,
  responses: Response[],
  variables: Record<string, string> = KEYS,
) {
  const requests: HttpRequest[] = [];
  const http = async (request: HttpRequest) => {
    requests.push(request);
    const response = responses.length > 1 ? responses.shift()! : responses[0]!;
    if (response instanceof Error) throw response;
    return {
      status: response[0],
      headers: response[2] ?? {},
      body: Buffer.from(response[1] ?? ''),
    };
  };
  const firing = { isHeld: false, held: [] as (() => void)[] };
  const after = (ms: number, fire: () => void) =>
    timers.after(ms, firing.isHeld && firing.held.push(fire) ? () => {} : fire);
  const deps = { http, timers: { ...timers, after }, random: new NodeRandom(), variables };
  return { store: new S3Store(location, deps), requests, firing };
}

const error = (status: number, code: string): Response => [
  status,
  `<Error><Code>${code}</Code><Message>it&#39;s so</Message></Error>`,
];

test.for([
  ['s3://bucket/a b/', {}, 'https://bucket.s3.us-east-1.amazonaws.com/a%20b/x'],
  ['s3://a.b', { AWS_REGION: 'eu-west-1' }, 'https://s3.eu-west-1.amazonaws.com/a.b/x'],
  ['s3://bucket/p', { AWS_ENDPOINT_URL: 'http://127.0.0.1:1/' }, 'http://127.0.0.1:1/bucket/p/x'],
  ['s3://bucket', { AWS_REGION: 'cn-north-1' }, 'https://bucket.s3.cn-north-1.amazonaws.com.cn/x'],
  ['s3://a_b', { AWS_ENDPOINT_URL: 'http://127.0.0.1:1' }, 'http://127.0.0.1:1/a_b/x'],
  ['s3://a_b', {}, 'https://s3.us-east-1.amazonaws.com/a_b/x'],
] as const)('%s has its address, and a request is signed', async ([location, variables, url]) => {
  const { store, requests } = storeAt(location, [[200]], {
    ...KEYS,
    ...variables,
    AWS_SESSION_TOKEN: 't',
  });
  await store.put('x', new Uint8Array(1));
  expect(requests[0]!.url.href).toBe(url);
  expect(requests[0]!.headers).toMatchObject({
    authorization: expect.stringMatching(/^AWS4-HMAC-SHA256 Credential=id\//),
    'x-amz-security-token': 't',
    'content-md5': 'k7iFrf4NoInN9jSQT9WfcQ==',
  });
});

test('failures that pass are repeated, and others are explained', async () => {
  const get = (...responses: Response[]) => storeAt('s3://bucket', responses).store.get('x');
  const reset = new Error('reset');
  expect(`${await get(error(503, 'SlowDown'), reset, [200, 'bytes'])}`).toBe('bytes');
  expect(await get(error(404, 'NoSuchKey'))).toBeUndefined();
  await expect(get(error(404, 'NoSuchBucket'))).rejects.toThrow(
    "cannot read x in s3://bucket: NoSuchBucket it's so",
  );
  await expect(get(error(301, 'PermanentRedirect'))).rejects.toThrow('set AWS_REGION');
  await expect(get(error(403, 'InvalidObjectState'))).rejects.toThrow('restore it in S3 first');
  await expect(get(error(400, 'ExpiredToken'), [200])).rejects.toThrow('give new keys');
  await expect(get(reset)).rejects.toThrow('does not answer: reset');
});

test('a list goes on over pages, and another web server is no empty bucket', async () => {
  const page = (key: string, more = ''): Response => [
    200,
    `<ListBucketResult>${more}<Contents><Key>a&amp;b/${key}</Key><LastModified>1970-01-01T00:00:01Z</LastModified><Size>3</Size></Contents></ListBucketResult>`,
  ];
  const { store, requests } = storeAt('s3://bucket/a&b', [
    page('data/1', '<NextContinuationToken>t+/=</NextContinuationToken>'),
    page('data/2'),
    [200, '<html>'],
  ]);
  expect(await Array.fromAsync(store.list('data/'))).toEqual(
    ['data/1', 'data/2'].map((name) => ({ name, bytes: 3, modifiedMs: 1000 })),
  );
  expect(requests[1]!.url.searchParams.get('continuation-token')).toBe('t+/=');
  await expect(Array.fromAsync(store.list('data/'))).rejects.toThrow('is not a bucket');
});

test('a list tells which objects are archived, and asks for an old tier once a day', async () => {
  const entry = (name: string, storageClass = name, year = 2020) =>
    `<Contents><Key>${name}</Key><LastModified>${year}-01-01T00:00:00Z</LastModified><Size>1</Size><StorageClass>${storageClass}</StorageClass></Contents>`;
  const entries = [
    ...['STANDARD', 'GLACIER_IR', 'GLACIER', 'DEEP_ARCHIVE'].map((name) => entry(name)),
    entry('restored', 'GLACIER').replace(
      '<Size>',
      '<RestoreStatus><RestoreExpiryDate>2021-02-01T00:00:00Z</RestoreExpiryDate></RestoreStatus><Size>',
    ),
    entry('old', 'INTELLIGENT_TIERING'),
    entry('young', 'INTELLIGENT_TIERING', 2021),
  ];
  const page = (day: number): Response => [
    200,
    `<ListBucketResult>${entries.join('')}`,
    { date: `${day} Jan 2021 12:00:00 GMT` },
  ];
  const inArchive: Response = [200, '', { 'x-amz-archive-status': 'ARCHIVE_ACCESS' }];
  const { store, requests } = storeAt('s3://bucket', [
    page(1),
    page(1),
    [200],
    ...[1, 1, 2, 2].map(page),
    inArchive,
  ]);
  for (const more of [[], [], ['old']]) {
    const all = await Array.fromAsync(store.list(''));
    expect(all.filter((each) => each.isTemporary)).toMatchObject([{ name: 'restored' }]);
    const archived = all.filter((each) => each.isArchived);
    expect(archived.map(({ name }) => name)).toEqual(['GLACIER', 'DEEP_ARCHIVE', ...more]);
  }
  expect(requests.filter(({ method }) => method === 'HEAD')).toHaveLength(2);
  expect(requests[1]!.headers['x-amz-optional-object-attributes']).toBe('RestoreStatus');
});

test('a list with hints starts after a name, and checks a sample of Intelligent-Tiering', async () => {
  const entries = Array.from(
    { length: 1_000 },
    (_, n) =>
      `<Contents><Key>p/f/${n}</Key><LastModified>2020-01-01T00:00:00Z</LastModified><Size>${n === 0 ? 1 : 8e6}</Size><StorageClass>INTELLIGENT_TIERING</StorageClass></Contents>`,
  );
  const { store, requests } = storeAt('s3://bucket/p', [
    [200, `<ListBucketResult>${entries.join('')}`, { date: '1 Jan 2021 12:00:00 GMT' }],
    ...entries.map((): Response => [200, '', { 'x-amz-archive-status': 'ARCHIVE_ACCESS' }]),
  ]);
  const all = await Array.fromAsync(
    store.list('f/', undefined, { after: '+', samplesArchives: true }),
  );
  expect(requests[0]!.url.searchParams.get('start-after')).toBe('p/f/+');
  expect(requests).toHaveLength(11);
  expect(all.filter(({ isArchived }) => isArchived).map(({ name }) => name)).toEqual(
    Array.from({ length: 10 }, (_, n) => `f/${2 ** n}`),
  );
});

/**
 * Amazon's provider reads the variables of the process. They lead it to this mock and nowhere else.
 */
async function mockRole(kind: string) {
  const role = { issued: 0, isDown: false };
  const server = createServer((_, response) => {
    if (role.isDown) return void response.writeHead(403).end();
    const Expiration = new Date(Date.now() + 3_600_000).toISOString();
    const keys = { AccessKeyId: 'id', SecretAccessKey: 'secret', Expiration };
    const token = `${++role.issued}`;
    if (kind === 'container') return void response.end(JSON.stringify({ ...keys, Token: token }));
    const element = (name: string, text: string) => `<${name}>${text}</${name}>`;
    const fields = Object.entries({ ...keys, SessionToken: token }).map((each) => element(...each));
    const result = element(
      'AssumeRoleWithWebIdentityResult',
      element('Credentials', fields.join('')),
    );
    response.end(element('AssumeRoleWithWebIdentityResponse', result));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const folder = new TemporaryFolder();
  writeFileSync(`${folder.path}/token`, 'token');
  const variables: Record<string, string> = {
    AWS_EC2_METADATA_DISABLED: 'true',
    AWS_EC2_METADATA_SERVICE_ENDPOINT: url,
    AWS_ENDPOINT_URL: url,
    AWS_CONFIG_FILE: `${folder.path}/none`,
    AWS_SHARED_CREDENTIALS_FILE: `${folder.path}/none`,
    ...(kind === 'container'
      ? { AWS_CONTAINER_CREDENTIALS_FULL_URI: url }
      : {
          AWS_WEB_IDENTITY_TOKEN_FILE: `${folder.path}/token`,
          AWS_ROLE_ARN: 'arn:aws:iam::1:role/r',
        }),
  };
  for (const name in process.env) if (name.startsWith('AWS_')) vi.stubEnv(name, undefined);
  for (const [name, value] of Object.entries(variables)) vi.stubEnv(name, value);
  onTestFinished(() => {
    vi.useRealTimers().unstubAllEnvs();
    server.close().closeAllConnections();
    folder[Symbol.dispose]();
  });
  return { role, variables };
}

test.for(['container', 'web identity'])(
  'credentials of a %s are kept, and renewed when they expire or S3 says so',
  async (kind) => {
    const { variables } = await mockRole(kind);
    const { store, requests } = storeAt(
      's3://bucket',
      [[200], error(400, 'ExpiredToken'), [200]],
      variables,
    );
    await store.get('x');
    await store.get('x');
    vi.setSystemTime(Date.now() + 7_200_000);
    await store.get('x');
    expect(requests.map(({ headers }) => headers['x-amz-security-token'])).toEqual([
      '1',
      '1',
      '2',
      '3',
    ]);
  },
);

test('a source of credentials that fails is named, and is asked again later', async () => {
  const { role, variables } = await mockRole('web identity');
  const { store } = storeAt('s3://bucket', [[200, 'bytes']], variables);
  role.isDown = true;
  await expect(store.get('x')).rejects.toThrow('cannot get credentials for s3://bucket');
  role.isDown = false;
  expect(`${await store.get('x')}`).toBe('bytes');
});

test('a wrong location, endpoint or missing credentials are refused by name', () => {
  expect(() => storeAt('s3://bucket', [], { AWS_ACCESS_KEY_ID: 'id' })).toThrow('only one is set');
  expect(() => storeAt('s3://bucket', [], { ...KEYS, AWS_REGION: 'a/b' })).toThrow('AWS_REGION');
  expect(() => storeAt('s3://', [])).toThrow('must be s3://BUCKET');
  expect(() => storeAt('s3://bucket/../other', [])).toThrow('must be s3://BUCKET');
  expect(() => storeAt('s3://bucket', [], {})).toThrow('needs AWS_ACCESS_KEY_ID');
  expect(() => storeAt('s3://bucket', [], { ...KEYS, AWS_ENDPOINT_URL: 'host:1' })).toThrow(
    'AWS_ENDPOINT_URL',
  );
});

test.for([
  [404, 'NoSuchBucket', 'RefusedError'],
  [403, 'SignatureDoesNotMatch', 'RefusedError'],
  [503, 'SlowDown', 'StoreError'],
] as const)('%i %s is a %s', async ([status, code, name]) => {
  const { store } = storeAt('s3://bucket', [error(status, code)]);
  await expect(store.get('x')).rejects.toMatchObject({ name });
});

test('a bucket that hangs gets one warning, before its requests end', async () => {
  const warned = Promise.withResolvers<void>();
  const warn = vi.fn(() => warned.resolve());
  const http = () => warned.promise.then(() => ({ status: 200, headers: {}, body: Buffer.of() }));
  const deps = { http, timers, random: new NodeRandom(), variables: KEYS, warn };
  const store = new S3Store('s3://bucket', deps);
  await Promise.all([store.get('x'), store.get('y')]);
  expect(warn.mock.calls).toEqual([[expect.stringContaining('s3://bucket has not answered')]]);
});

test('a list that cannot be continued is an error, and does not pass for all objects', async () => {
  const page = '<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>';
  const { store } = storeAt('s3://bucket', [[200, page]]);
  await expect(Array.fromAsync(store.list('backups/'))).rejects.toThrow('ListObjectsV2');
});

test('a range is right whether the server heeds it, ignores it, or has no such bytes', async () => {
  const get = async (response: Response) => {
    const { store, requests } = storeAt('s3://bucket', [response]);
    const bytes = await store.get('x', { range: { start: 2, length: 3 } });
    expect(requests[0]!.headers['range']).toBe('bytes=2-4');
    return bytes && Buffer.from(bytes).toString();
  };
  expect(await get([206, '234', { 'content-range': 'bytes 2-4/7' }])).toBe('234');
  expect(await get([206, '2', { 'content-range': 'bytes 2-2/3' }])).toBe('2');
  expect(await get([200, '0123456'])).toBe('234');
  expect(await get([200, '0'])).toBe('');
  expect(await get(error(416, 'InvalidRange'))).toBe('');
  expect(await get(error(404, 'NoSuchKey'))).toBeUndefined();
  await expect(get([206, '012', { 'content-range': 'bytes 0-2/7' }])).rejects.toThrow(
    'another range',
  );
});

test('the checksum covers all of a large object', async () => {
  const { store, requests } = storeAt('s3://bucket', [[200]]);
  const bytes = randomBytes(1_200_000);
  await store.put('x', bytes);
  expect(requests[0]!.headers['content-md5']).toBe(hash('md5', bytes, 'base64'));
});

/** A profile, and a role to which the provider would fall back. */
async function mockProfile(responses: Response[]) {
  const { variables } = await mockRole('container');
  vi.stubEnv('AWS_PROFILE', 'p');
  const write = (id: string, secret = 'aws_secret_access_key=s') =>
    writeFileSync(
      variables['AWS_SHARED_CREDENTIALS_FILE'],
      `[p]\naws_access_key_id=${id}\n${secret}`,
    );
  const { store, requests } = storeAt('s3://bucket', responses, variables);
  const nextKey = async () => {
    await store.get('x');
    return /Credential=(\w+)/.exec(requests.at(-1).headers['authorization'])[1];
  };
  write('old');
  expect(await nextKey()).toBe('old');
  return { write, nextKey };
}

test('new keys in a profile are read after a while, and when S3 refuses the old ones', async () => {
  const responses: Response[] = [[200]];
  const { write, nextKey } = await mockProfile(responses);
  write('second');
  responses.unshift(error(403, 'InvalidAccessKeyId'));
  expect(await nextKey()).toBe('second');
  write('third');
  await expect.poll(nextKey).toBe('third');
});

test('a half-written profile keeps its keys, and does not fall back to a role', async () => {
  const { write, nextKey } = await mockProfile([[200], error(400, 'ExpiredToken'), [200]]);
  write('next', '');
  expect(await nextKey()).toBe('old');
});

test.for([
  ['expiry-date="Sun, 23 Dec 2040 00:00:00 GMT", rule-id="tidy%20up"', 'tidy up'],
  ['expiry-date="Sun, 23 Dec 2040 00:00:00 GMT", rule-id="100%"', '100%'],
  ['NotImplemented', undefined],
] as const)('x-amz-expiration: %s', async ([header, rule]) => {
  const denied = error(403, 'AccessDenied');
  const { store } = storeAt('s3://bucket', [
    denied,
    [200, '', { 'x-amz-expiration': header }],
    [403],
  ]);
  expect(await store.expiryOf('x')).toEqual(rule && { atMs: Date.UTC(2040, 11, 23), rule });
  await expect(store.expiryOf('x')).rejects.toThrow('status 403');
});

const HEAD: Response = [
  200,
  '',
  {
    'last-modified': 'Sun, 01 Jan 2040 10:30:00 GMT',
    'content-length': '100',
    'x-amz-expiration': 'expiry-date="Sun, 23 Dec 2040 00:00:00 GMT", rule-id="announced"',
  },
];
const ANNOUNCED = { atMs: Date.UTC(2040, 11, 23), rule: 'announced' };
const IN_3_DAYS = { atMs: Date.UTC(2040, 0, 5), rule: 'r' };
const days = (count: number) => `<Expiration><Days>${count}</Days></Expiration>`;
const ruleOf = (content: string, id = 'r', status = 'Enabled') =>
  `<Rule><ID>${id}</ID><Status>${status}</Status>${content}</Rule>`;
const filtered = (filter: string, id?: string) =>
  ruleOf(`<Filter><And>${filter}</And></Filter>${days(3)}`, id);
const lifecycle = (rules: string): Response => [
  200,
  `<?xml version="1.0"?><LifecycleConfiguration xmlns="s3">${rules}</LifecycleConfiguration>`,
];
const TAG = '<Tag><Key>k</Key><Value>v</Value></Tag>';

test.for([
  [
    'noncurrent versions and markers',
    ruleOf(
      '<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration><NoncurrentVersionExpiration><NoncurrentDays>3</NoncurrentDays></NoncurrentVersionExpiration>',
    ),
    undefined,
  ],
  ['a transition', ruleOf('<Transition><Days>3</Days></Transition>'), undefined],
  ['days, up to the next midnight', ruleOf(`<Filter/>${days(3)}`), IN_3_DAYS],
  ['a date', ruleOf('<Expiration><Date>2040-01-05T00:00:00.000Z</Date></Expiration>'), IN_3_DAYS],
  [
    'all versions',
    ruleOf('<AllVersionsExpiration><Days>3</Days></AllVersionsExpiration>'),
    IN_3_DAYS,
  ],
  ['the earliest of two', ruleOf(days(9), 'late') + ruleOf(days(3)), IN_3_DAYS],
  ['disabled', ruleOf(days(3), 'r', 'Disabled'), undefined],
  ['its prefix', filtered('<Prefix>a&amp;b/x</Prefix>'), IN_3_DAYS],
  ['another prefix', ruleOf(`<Prefix>x</Prefix>${days(3)}`), undefined],
  [
    'its size',
    filtered(
      '<ObjectSizeGreaterThan>99</ObjectSizeGreaterThan><ObjectSizeLessThan>101</ObjectSizeLessThan>',
    ),
    IN_3_DAYS,
  ],
  ['larger objects', filtered('<ObjectSizeGreaterThan>100</ObjectSizeGreaterThan>'), undefined],
  ['smaller objects', filtered('<ObjectSizeLessThan>100</ObjectSizeLessThan>'), undefined],
  ['a tag', filtered(TAG), undefined],
  ['a tag that the object has', filtered(TAG, 'announced'), { ...IN_3_DAYS, rule: 'announced' }],
] as const)('the lifecycle configuration wins over the header: %s', async ([, rules, expiry]) => {
  const { store, requests } = storeAt('s3://bucket/a&b', [lifecycle(rules), HEAD]);
  expect(await store.expiryOf('x')).toEqual(expiry);
  expect([requests[0].url.pathname, requests[0].url.search]).toEqual(['/', '?lifecycle']);
  expect(requests[0].maxBytes).toBe(8 * 1024 * 1024);
});

test.for([
  ['has no rules', error(404, 'NoSuchLifecycleConfiguration'), undefined],
  ['denies the call', error(403, 'AccessDenied'), ANNOUNCED],
  ['lacks the call', error(501, 'NotImplemented'), ANNOUNCED],
  ['takes it for a list', [200, '<ListBucketResult></ListBucketResult>'], ANNOUNCED],
  ['has another format', lifecycle('<Rule><Action><Delete/></Action></Rule>'), ANNOUNCED],
] as const)('the expiry in a bucket that %s', async ([, response, expiry]) => {
  const { store } = storeAt('s3://bucket', [response, HEAD]);
  expect(await store.expiryOf('x')).toEqual(expiry);
});

test.for([
  [error(403, 'AccessDenied'), true],
  [error(404, 'NoSuchLifecycleConfiguration'), false],
  [error(501, 'NotImplemented'), false],
  [lifecycle(ruleOf(days(3))), false],
] as const)('only a denial hides the rules (%#)', async ([response, isHidden]) => {
  expect(await storeAt('s3://bucket', [response]).store.hidesRules()).toBe(isHidden);
});

test('rules are kept for a while, and an outage is not taken for their absence', async () => {
  const responses = [lifecycle(ruleOf(days(3))), HEAD, [404], [503]] as Response[];
  const { store, firing } = storeAt('s3://bucket', responses);
  firing.isHeld = true;
  expect(await store.expiryOf('x')).toEqual(IN_3_DAYS);
  expect(await store.expiryOf('missing')).toBeUndefined();
  firing.isHeld = false;
  for (const fire of firing.held) fire();
  await expect(store.expiryOf('x')).rejects.toThrow('cannot read the lifecycle configuration');
});

test('a 408 without a body is retried', async () => {
  const { store } = storeAt('s3://bucket', [[408], [200, 'bytes']]);
  expect(`${await store.get('x')}`).toBe('bytes');
});

test('a 200 with Content-Range is that range', async () => {
  const read = async (body: string, sent: string) => {
    const { store } = storeAt('s3://bucket', [[200, body, { 'content-range': `bytes ${sent}/6` }]]);
    return `${Buffer.from((await store.get('x', { range: { start: 2, length: 2 } }))!)}`;
  };
  expect([await read('cd', '2-3'), await read('abcdef', '0-5')]).toEqual(['cd', 'cd']);
  await expect(read('de', '3-4')).rejects.toThrow('another range');
  await expect(read('ab', '0-1')).rejects.toThrow('another range');
});

const AWS_CONFIG = `[default]
region = eu-west-3 # Paris
[profile own]
region=r1
endpoint_url = http://127.0.0.1:1
s3 =
  region = nested
[profile "split"]
  endpoint_url = http://127.0.0.1:1
  services = local
[services local]
s3 =
  endpoint_url = http://127.0.0.1:2
sts =
  endpoint_url = http://127.0.0.1:3
`;

test.for([
  ['default', {}, 'bucket.s3.eu-west-3.amazonaws.com', 'eu-west-3'],
  ['', {}, 'bucket.s3.us-east-1.amazonaws.com', 'us-east-1'],
  ['own', {}, '127.0.0.1:1', 'r1'],
  ['split', {}, '127.0.0.1:2', 'us-east-1'],
  ['own', { AWS_REGION: 'r2', AWS_ENDPOINT_URL: 'http://127.0.0.1:4' }, '127.0.0.1:4', 'r2'],
] as const)('the address of profile "%s" with %j', async ([AWS_PROFILE, more, host, region]) => {
  using folder = new TemporaryFolder();
  const AWS_CONFIG_FILE = `${folder.path}/config`;
  writeFileSync(AWS_CONFIG_FILE, AWS_CONFIG);
  const variables = { ...KEYS, HOME: folder.path, AWS_CONFIG_FILE, AWS_PROFILE, ...more };
  const { store, requests } = storeAt('s3://bucket', [[200]], variables);
  await store.get('x');
  expect(requests[0].url.host).toBe(host);
  expect(requests[0].headers['authorization']).toContain(`/${region}/s3/`);
});

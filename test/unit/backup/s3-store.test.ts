import { expect, test } from 'vitest';
import { S3Store } from '../../../src/backup/s3-store.ts';
import type { HttpRequest } from '../../../src/env/http-request.ts';
import { NodeRandom } from '../../../src/env/node-random.ts';

/** Conformance has a real server. These answers are those that it does not give on demand. No request leaves the process. */

const KEYS = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' };
const timers = {
  after(_: number, fire: () => void) {
    setImmediate(fire);
    return { cancel() {}, unref() {} };
  },
  nextTurn() {},
};

type Answer = readonly [status: number, body?: string] | Error;

function storeAt(location: string, answers: Answer[], variables: Record<string, string> = KEYS) {
  const requests: HttpRequest[] = [];
  const http = async (request: HttpRequest) => {
    requests.push(request);
    const answer = answers.length > 1 ? answers.shift()! : answers[0]!;
    if (answer instanceof Error) throw answer;
    return { status: answer[0], body: Buffer.from(answer[1] ?? '') };
  };
  const store = new S3Store(location, { http, timers, random: new NodeRandom(), variables });
  return { store, requests };
}

const error = (status: number, code: string): Answer => [
  status,
  `<Error><Code>${code}</Code><Message>it&#39;s so</Message></Error>`,
];

test.for([
  ['s3://bucket/a b/', {}, 'https://bucket.s3.us-east-1.amazonaws.com/a%20b/x'],
  ['s3://a.b', { AWS_REGION: 'eu-west-1' }, 'https://s3.eu-west-1.amazonaws.com/a.b/x'],
  ['s3://bucket/p', { AWS_ENDPOINT_URL: 'http://127.0.0.1:1/' }, 'http://127.0.0.1:1/bucket/p/x'],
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
  });
});

test('failures that pass are repeated, and others are explained', async () => {
  const get = (...answers: Answer[]) => storeAt('s3://bucket', answers).store.get('x');
  const reset = new Error('reset');
  expect(`${await get(error(503, 'SlowDown'), reset, [200, 'bytes'])}`).toBe('bytes');
  expect(await get(error(404, 'NoSuchKey'))).toBeUndefined();
  await expect(get(error(404, 'NoSuchBucket'))).rejects.toThrow(
    "cannot read x in s3://bucket: NoSuchBucket it's so",
  );
  await expect(get(error(301, 'PermanentRedirect'))).rejects.toThrow('set AWS_REGION');
  await expect(get(reset)).rejects.toThrow('does not answer: reset');
});

test('a list goes on over pages, and another web server is no empty bucket', async () => {
  const page = (key: string, more = ''): Answer => [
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
  await expect(Array.fromAsync(store.list('data/'))).rejects.toThrow('is no bucket');
});

test('a wrong location, endpoint or missing credentials are refused by name', () => {
  expect(() => storeAt('s3://', [])).toThrow('must be s3://BUCKET');
  expect(() => storeAt('s3://bucket/../other', [])).toThrow('must be s3://BUCKET');
  expect(() => storeAt('s3://bucket', [], {})).toThrow('needs AWS_ACCESS_KEY_ID');
  expect(() => storeAt('s3://bucket', [], { ...KEYS, AWS_ENDPOINT_URL: 'host:1' })).toThrow(
    'AWS_ENDPOINT_URL',
  );
});

import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { NodeRandom } from '../../../../src/base/env/node-random.ts';
import { NodeTimers } from '../../../../src/base/env/node-timers.ts';
import { S3Store } from '../../../../src/base/object-store/s3-store.ts';
import { TemporaryFolder } from '../../../support/processes.ts';

/** The URL that a store with this profile would ask for, after its warnings. Nothing is sent. */
async function urlOf(profile: string, more = {}, bucket = 'b1'): Promise<string> {
  using folder = new TemporaryFolder();
  const AWS_CONFIG_FILE = `${folder.path}/config`;
  writeFileSync(AWS_CONFIG_FILE, `[profile p]\n${profile}\n`);
  const keys = { AWS_ACCESS_KEY_ID: 'id', AWS_SECRET_ACCESS_KEY: 'secret' };
  const seen: string[] = [];
  await new S3Store(`s3://${bucket}`, {
    timers: new NodeTimers({ keepProcess: false }),
    random: new NodeRandom(),
    variables: { ...keys, HOME: folder.path, AWS_CONFIG_FILE, AWS_PROFILE: 'p', ...more },
    warn: (text) => seen.push(text),
    async http({ url }) {
      seen.push(url.href);
      return { status: 200, headers: {}, body: new Uint8Array() };
    },
  }).get('x');
  return seen.join('\n');
}

const AMAZON = 'https://b1.s3.us-east-1.amazonaws.com/x';

test.for([
  ['virtual', 'https://s3.test:9/', 'b1', 'https://b1.s3.test:9/x'],
  ['virtual', 'http://s3.test', 'b.1', 'http://b.1.s3.test/x'],
  ['virtual', 'https://s3.test', 'b.1', 'https://s3.test/b.1/x'],
  ['virtual', 'https://s3.test', 'b_1', 'https://s3.test/b_1/x'],
  ['virtual', 'http://127.0.0.1:1', 'b1', 'http://127.0.0.1:1/b1/x'],
  ['virtual', 'http://[::1]:1', 'b1', 'http://[::1]:1/b1/x'],
  ['auto', 'https://s3.test', 'b1', 'https://s3.test/b1/x'],
  ['auto', '', 'b1', AMAZON],
  ['path', '', 'b1', 'https://s3.us-east-1.amazonaws.com/b1/x'],
])('addressing_style %s at "%s", for %s', async ([style, AWS_ENDPOINT_URL, bucket, url]) => {
  expect(await urlOf(`s3 =\n  addressing_style = ${style}`, { AWS_ENDPOINT_URL }, bucket)).toBe(
    url,
  );
});

test('an unknown addressing_style is refused', async () => {
  await expect(urlOf('s3 =\n  addressing_style = host')).rejects.toThrow(
    'addressing_style of AWS_PROFILE must be auto, path or virtual, not host',
  );
});

test.for([
  ['use_fips_endpoint', 'use_fips_endpoint = true'],
  ['use_dualstack_endpoint', 'use_dualstack_endpoint = True'],
  ['s3.use_dualstack_endpoint', 's3 =\n  use_dualstack_endpoint = true'],
  ['s3.use_accelerate_endpoint', 's3 =\n  use_accelerate_endpoint = true'],
  [
    'ignore_configured_endpoint_urls',
    'endpoint_url = https://own.test\nignore_configured_endpoint_urls = true',
  ],
])('%s is refused by name, unless a variable gives the endpoint', async ([name, profile]) => {
  await expect(urlOf(profile)).rejects.toThrow(`${name} of AWS_PROFILE is not supported`);
  const AWS_ENDPOINT_URL_S3 = 'https://s3.test';
  expect(await urlOf(profile, { AWS_ENDPOINT_URL_S3 })).toBe('https://s3.test/b1/x');
});

test('a setting that is off changes nothing, and a variable that is on gets a warning', async () => {
  expect(await urlOf('use_fips_endpoint = false')).toBe(AMAZON);
  expect(await urlOf('use_fips_endpoint = true', { AWS_USE_FIPS_ENDPOINT: 'false' })).toBe(AMAZON);
  expect((await urlOf('', { AWS_USE_FIPS_ENDPOINT: 'true' })).split('\n')).toEqual([
    expect.stringContaining('AWS_USE_FIPS_ENDPOINT has no effect'),
    AMAZON,
  ]);
});

import { expect, test } from 'vitest';
import { parseSettings } from '../../../../src/base/config/parse-settings.ts';
import { NodeTimers } from '../../../../src/base/env/node-timers.ts';
import { silentLogger } from '../../../../src/base/telemetry/logger.ts';
import { readIssuers } from '../../../../src/core/login/issuers.ts';
import { loginSettings } from '../../../../src/core/login/login-config.ts';
import { Logins } from '../../../../src/core/login/logins.ts';
import { issue } from '../../../support/certificates.ts';
import { tokenIssuer } from '../../../support/token-issuer.ts';

const [own, a, b] = ['own', 'a', 'b'].map((name) => tokenIssuer(`https://${name}.test`));
const FILE = { a: a.settings('file:///a'), b: b.settings('file:///b') };
const HERE = { host: '', listener: 'kafka', isEncrypted: true } as const;

async function open(file: object, more: object = own.settings('file:///own')) {
  const texts = { '/issuers': JSON.stringify(file), '/own': own.keys, '/a': a.keys, '/b': b.keys };
  const files = {
    readFile: async (path) =>
      path in texts ? Buffer.from(texts[path]) : Promise.reject(new Error(`no ${path}`)),
  };
  const given = { ...more, 'sasl.oauthbearer.issuers.file': '/issuers' };
  const settings = parseSettings(loginSettings, new Map(Object.entries(given)));
  const config = { ...settings, moreIssuers: await readIssuers(settings, files) };
  return new Logins(config, {
    files,
    clock: { wallMs: () => 0, monotonicMs: () => performance.now() },
    timers: new NodeTimers({ keepProcess: false }),
    random: { bytes: (count) => new Uint8Array(count) },
    logger: silentLogger,
    audit: { record() {} },
    access: { mode: 'enforce' },
  });
}

test.for([
  [own, 'User:oidc:ann'],
  [a, 'User:a:ann'],
  [b, 'User:b:ann'],
])('each issuer has principals of its own: %#', async ([issuer, principal]) => {
  const logins = await open(FILE);
  expect(await logins.withToken(HERE, issuer.token('ann', 1e6))).toMatchObject({ principal });
  expect(await logins.withClaims(HERE, { iss: issuer.iss, sub: 'ann', exp: 9 })).toMatchObject({
    principal,
  });
});

test('the key of one issuer does not sign for another', async () => {
  const logins = await open(FILE);
  await logins.withToken(HERE, a.token('ann', 1e6));
  await expect(logins.withToken(HERE, a.token('ann', 1e6, b.iss))).rejects.toThrow('signature');
});

test('neither an issuer without a prefix nor a certificate gives those principals', async () => {
  const logins = await open(FILE, {
    ...own.settings('file:///own'),
    'sasl.oauthbearer.principal.prefix': '',
    'ssl.principal.mapping.rules': 'RULE:CN=(.*)/$1/',
  });
  await expect(logins.withToken(HERE, own.token('a:ann', 1e6))).rejects.toThrow('another issuer');
  expect(() => logins.withCertificate(HERE, issue({ subject: ['CN=a:ann'] }).der)).toThrow(
    'another issuer',
  );
});

test("the file alone lets Kafka's clients in, under the name that they have at the issuer", async () => {
  const logins = await open(FILE, {});
  const logIn = (name) =>
    logins.sasl(
      HERE,
      'OAUTHBEARER',
    )(Buffer.from(`n,a=${name},\x01auth=Bearer ${a.token('ann', 1e6)}\x01\x01`));
  expect(logins.mechanisms(HERE)).toContain('OAUTHBEARER');
  expect((await logIn('ann')).login.principal).toBe('User:a:ann');
  await expect(logIn('bob')).rejects.toThrow('as another one');
});

const changed = (key, value) => ({ a: { ...FILE.a, [`sasl.oauthbearer.${key}`]: value } });

test.for([
  ['under a name', FILE.a],
  ['under a name', { 'a:b': FILE.a }],
  ['choose another name', { oidc: FILE.a }],
  ['https://a.test is given twice', { a: FILE.a, b: FILE.a }],
  ['https://own.test is given twice', changed('expected.issuer', own.iss)],
  ['/issuers, issuer a: sasl.oauthbearer.expected.audience', changed('expected.audience', '')],
  ['needs the URL', changed('jwks.endpoint.url', '')],
  ['must be an https:', changed('jwks.endpoint.url', 'http://a.test')],
  ['jwks.ca.file: no /ca.crt', changed('jwks.ca.file', 'ca.crt')],
  ['is its prefix', changed('principal.prefix', 'b:')],
  ['did you mean sasl.oauthbearer.algorithms', changed('algorithm', 'ES256')],
  ['at most 32', { ...Array(33).fill(FILE.a) }],
])('a file is refused with "%s"', async ([reason, file]) => {
  await expect(open(file)).rejects.toThrow(reason);
});

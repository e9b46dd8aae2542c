import { expect, test } from 'vitest';
import { parseProperties } from '../../../../../src/features/kafka-import/properties/parse-properties.ts';
import { readProperties } from '../../../../../src/features/kafka-import/properties/read-properties.ts';
import { type Files, read, refusal } from './reading.ts';

const sasl = (mechanism: string): string =>
  `security.protocol=sasl_plaintext\nsasl.mechanism=${mechanism}\n`;
const jaas = (mechanism: string, module: string, options: string): string =>
  `${sasl(mechanism)}sasl.jaas.config=org.apache.kafka.common.security.x.${module}LoginModule required ${options}\n`;
const plain = (options: string): string => jaas('PLAIN', 'Plain', options);
const oauth = (options: string, url = 'file:/run/token'): string =>
  `${jaas('OAUTHBEARER', 'OAuthBearer', options)}sasl.oauthbearer.token.endpoint.url=${url}\n`;
const provider = (name: string): string =>
  `config.providers=p\nconfig.providers.p.class=org.apache.kafka.common.config.provider.${name}ConfigProvider\n${plain(`username=a password="\${p:SECRET}";`)}`;

test('without a file the connection is plain, and needs --bootstrap-server', async () => {
  const deps = { readFile: () => Promise.reject(new Error()), variables: {}, warn: () => {} };
  expect(await readProperties(undefined, 'a:1', deps)).toEqual({
    brokers: [{ host: 'a', port: 1 }],
    clientId: 'varve-import',
  });
  await expect(readProperties(undefined, undefined, deps)).rejects.toThrow('--bootstrap-server');
  const readFile = async (): Promise<Buffer> => Buffer.from('bootstrap.servers=b:2');
  expect((await readProperties('p', 'a:1', { ...deps, readFile })).brokers).toEqual([
    { host: 'a', port: 1 },
  ]);
});

test('brokers may have the name of a listener, an IPv6 address or no port', async () => {
  expect((await read('metadata.broker.list=SASL_SSL://a:1, [::1]:2,c,')).brokers).toEqual([
    { host: 'a', port: 1 },
    { host: '::1', port: 2 },
    { host: 'c', port: 9092 },
  ]);
});

test.each([
  ['a=1\r\nb : 2\rc 3\n  d\ne = = 5 \na=6', { a: '6', b: '2', c: '3', d: '', e: '= 5 ' }],
  ['# x\\\na=1\n ! y\n', { a: '1' }],
  ['\\\n#a=1', {}],
  ['a=1\\\r\n   2\\\n#3\nb=\\\\\nc=4\\\n\nd=5\\', { a: '12#3', b: '\\', c: '4', d: '5' }],
  ['a\\ b\\:c=\\u00e4\\t\\n\\q\\\\u', { 'a b:c': 'ä\t\nq\\u' }],
])('%j is read as Java reads it', (text, expected) => {
  const entries = [...parseProperties(Buffer.from(text))].map(([key, { value }]) => [key, value]);
  expect(Object.fromEntries(entries)).toEqual(expected);
});

test('the file is ISO 8859-1 unless it has a BOM', async () => {
  for (const bytes of [
    Buffer.from('client.id=ä', 'latin1'),
    Buffer.from('\ufeffclient.id=ä'),
    Buffer.from('\ufeffclient.id=ä', 'utf16le'),
  ]) {
    expect((await read(bytes)).clientId).toBe('ä');
  }
  // Not Windows-1252, which has other characters from 0x80 to 0x9f.
  expect((await read(Buffer.from('client.id=ß'))).clientId).toBe('\xc3\x9f');
});

test('a file for librdkafka is UTF-8 and has no escapes', async () => {
  const text =
    'security.protocol=SASL_SSL\nsasl.mechanisms=PLAIN\nsasl.password=ä\\u\\\nsasl.username=a';
  expect(await read(text)).toMatchObject({
    sasl: { username: 'a', password: 'ä\\u\\' },
    tls: {},
    warnings: [],
  });
});

test.each([
  ['"a b;=/\'"', "a b;=/'"],
  ["'a\"b'", 'a"b'],
  ['12.a-b_$!', '12.a-b_$!'],
  [String.raw`"a\\"\\\\\\101\\t"`, 'a"\\A\t'],
  ['/* c */ \\\n  x // c\\n', 'x'],
])('the JAAS value %s is read as Kafka reads it', async (written, password) => {
  expect((await read(plain(`username = a password=${written};`))).sasl).toEqual({
    mechanism: 'PLAIN',
    username: 'a',
    password,
    extensions: {},
  });
});

test('a delegation token becomes an extension of SCRAM', async () => {
  const access = await read(
    jaas('SCRAM-SHA-512', 'Scram', 'username=a password=b tokenauth="true";'),
  );
  expect(access.sasl?.extensions).toEqual({ tokenauth: 'true' });
});

test('a bearer token is read anew each time', async () => {
  const files: Files = { '/run/token': 'a.b.c\n' };
  const handler =
    'sasl.login.callback.handler.class=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler';
  const { sasl: login } = await read(
    oauth('extension_logicalCluster="c" scope=x;') + handler,
    files,
  );
  if (login?.mechanism !== 'OAUTHBEARER') return expect.unreachable();
  expect(login.extensions).toEqual({ logicalCluster: 'c' });
  expect(await login.token()).toBe('a.b.c');
  files['/run/token'] = 'd.e.f';
  expect(await login.token()).toBe('d.e.f');
  files['/run/token'] = '{"access_token":"secret"}';
  await expect(login.token()).rejects.toThrow(/^(?!.*secret).*holds no token/);
});

test('the provider of environment variables is followed', async () => {
  expect((await read(provider('EnvVar'), {}, { SECRET: '$&' })).sasl).toMatchObject({
    password: '$&',
  });
});

test.each([
  [
    'an unknown protocol',
    'security.protocol=SSL\\\nsasl.jaas.config=secret',
    'security.protocol (line 1) must be',
  ],
  ['the default mechanism', 'security.protocol=SASL_SSL', 'not set, so it is GSSAPI'],
  ['IAM', sasl('AWS_MSK_IAM'), 'is AWS_MSK_IAM'],
  ['an unknown mechanism', sasl('secret'), 'sasl.mechanism (line 2)'],
  ['a login without a password', plain('username=secret;'), 'needs username and password'],
  ['another login module', jaas('PLAIN', 'Secret', ';'), 'use PlainLoginModule'],
  ['JAAS without a semicolon', plain('username=a password="secret"'), 'malformed'],
  ['JAAS with an open quote', plain('username=a password="secret;'), 'malformed'],
  ['JAAS with a stray word', plain('username=a password=my secret;'), 'malformed'],
  ['JAAS with an unquoted slash', plain('username=a password=secret/secret;'), 'malformed'],
  ['JAAS without a continuation', plain('\npassword="secret";'), 'malformed'],
  [
    'JAAS with a wrong flag',
    `${sasl('PLAIN')}sasl.jaas.config=PlainLoginModule secret;`,
    'malformed',
  ],
  ['a second login module', plain('password=secret; Other required;'), 'malformed'],
  ['a token endpoint', oauth('clientSecret=secret;', 'https://a:secret@idp.test'), 'file:///PATH'],
  ['a reserved extension', oauth('extension_auth=secret;'), 'invalid extension_'],
  [
    'a foreign handler',
    `${oauth(';')}sasl.login.callback.handler.class=x.Secret`,
    'handler.class (line 5)',
  ],
  ['a provider of files', provider('File'), 'config.providers'],
  ['a missing variable', provider('EnvVar'), 'is not set'],
  ['a broken escape', '\nssl.key.password=secret\\usecret', 'line 2'],
  ['a wrong address', 'bootstrap.servers=a:1,a:secret@b:2', 'entry 2 of bootstrap.servers'],
  [
    'a path that runs into a password',
    'security.protocol=SSL\nssl.truststore.location=certs\\\nssl.truststore.password=secret',
    'ssl.truststore.location (line 2) (ENOENT)',
  ],
  ['a large file', '#'.repeat(1024 * 1024 + 1), '1 MiB'],
])('%s is refused without a secret', async (_, text, message) => {
  expect(await refusal(text)).toContain(message);
});

test.each([
  ['security.protocol=SSL\nssl.trustore.password=secret', 'did you mean ssl.truststore.password?'],
  ['security.protocol=SSL\nssl.key.passwordsecret', 'line 2'],
  ['security.protocl=secret', 'did you mean security.protocol?'],
  ['security.protocol=SSL\nssl.cipher.suites=secret', 'ssl.cipher.suites (line 2) is ignored'],
  ['consumer.security.protocol=secret', 'has a prefix; write security.protocol'],
  ['secret.sasl.jaas.config=secret', 'line 1'],
  ['sasl.password=secret', 'security.protocol is PLAINTEXT'],
  [plain(`username=a password="\${file:secret}";`), 'taken literally'],
])('%j is warned of without a secret', async (text, message) => {
  const { warnings } = await read(text);
  expect(warnings).toEqual([expect.stringContaining(message)]);
  expect(warnings[0]).not.toContain('secret');
});

test('settings that do not concern the connection are ignored silently', async () => {
  const text = `acks=all\ngroup.id=\${x:y}\nschema.registry.ssl.truststore.location=x\nsecret`;
  expect((await read(text)).warnings).toEqual([]);
});

test('a malformed file of the largest size is refused in linear time', async () => {
  for (const piece of ['\\\\', '/* ', '"a', 'a=b ', '${a:', '\\\n']) {
    expect(await refusal(plain(piece.repeat(250_000)))).toContain('malformed');
  }
});

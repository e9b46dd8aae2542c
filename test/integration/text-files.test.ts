import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { describe, expect, onTestFinished, test } from 'vitest';
import { nodeEnv } from '../../src/base/env/node-env.ts';
import { newKey } from '../../src/base/object-store/age-key.ts';
import { readProfile } from '../../src/base/object-store/s3-profile.ts';
import { connect } from '../../src/client/main.ts';
import { readAccessFile } from '../../src/server/security/access-file.ts';
import { startBroker } from '../../src/testing/main.ts';
import { issue } from '../support/certificates.ts';
import { BrokerProcess, TemporaryFolder } from '../support/processes.ts';
import { tokenIssuer } from '../support/token-issuer.ts';
import { varve } from '../unit/cli/run-varve.ts';
import { read } from '../unit/features/kafka-import/properties/reading.ts';
import { consoleNode } from './console-node.ts';

const ENCODINGS: Record<string, (text: string) => Buffer> = {
  'UTF-8': (text) => Buffer.from(text),
  'UTF-8 with a byte order mark': (text) => Buffer.from(`\ufeff${text}`),
  'UTF-16, little-endian': (text) => Buffer.from(`\ufeff${text}`, 'utf16le'),
  'UTF-16, big-endian': (text) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
};
const PASSWORD = 'Straße-水-🍌';
const ca = issue({ subject: ['CN=authority'], isAuthority: true });
const server = issue({ subject: ['CN=node'], by: ca, uses: ['server'], names: ['127.0.0.1'] });
const client = issue({ subject: ['CN=client'], by: ca });

/** A folder for the running test. `write` ends lines as Windows does, and returns the path. */
function folderIn(encode: (text: string) => Buffer) {
  const folder = new TemporaryFolder();
  onTestFinished(() => folder[Symbol.dispose]());
  const at = (name: string): string => join(folder.path, name);
  const write = (name: string, text: string): string => {
    writeFileSync(at(name), encode(text.replaceAll('\n', '\r\n')), { mode: 0o600 });
    return at(name);
  };
  return { at, write };
}

const commandsAt =
  (address: string, ...options: string[]) =>
  async (args: string[], input?: Uint8Array): Promise<string> => {
    const context = { env: nodeEnv(), connect, variables: { VARVE_BROKERS: address }, input };
    const { code, stdout, stderr } = await varve([...args, ...options], context);
    expect(code, stderr).toBe(0);
    return stdout;
  };

describe.each(Object.entries(ENCODINGS))('%s', (_, encode) => {
  test('settings, certificates, keys, users, issuers and credentials', async () => {
    const { at, write } = folderIn(encode);
    const [near, far] = [tokenIssuer('https://near.test'), tokenIssuer('https://far.test')];
    const provider = createServer({ cert: server.cert, key: server.key }, ({ headers }, response) =>
      response.writeHead(headers.authorization === 'Bearer of-node' ? 200 : 401).end(far.keys),
    );
    await once(provider.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => provider.close().closeAllConnections());
    const yaml = (value: object): string => `${JSON.stringify(value, null, 2)}\n`;
    const authority = write('ca.crt', ca.cert);
    const issuer = {
      ...far.settings(`https://127.0.0.1:${(provider.address() as AddressInfo).port}`),
      'sasl.oauthbearer.jwks.ca.file': authority,
      'sasl.oauthbearer.jwks.token.file': write('of-node', 'of-node\n'),
    };
    const users = { zoë: PASSWORD, bob: { passwordFile: write('bob', `${PASSWORD}\n`) } };
    const settings = {
      'grpc.tls.cert.file': write('server.crt', server.cert),
      'grpc.tls.key.file': write('server.key', server.key),
      'grpc.tls.client.ca.file': authority,
      'access.file': write('access.yaml', yaml({ users, grants: [{ user: 'zoë', admin: true }] })),
      ...near.settings(pathToFileURL(write('keys.json', near.keys)).href),
      'sasl.oauthbearer.issuers.file': write('issuers.yaml', yaml({ far: issuer })),
      'remote.storage.url': at('bucket'),
      'remote.storage.key.file': write('bucket.key', await newKey()),
    };
    await using node = new BrokerProcess(at('data'), '--config', write('n.yaml', yaml(settings)));
    await node.start();

    const tls = ['--tls-ca', authority, '--tls-cert', write('client.crt', client.cert)];
    const run = commandsAt(node.address, ...tls, '--tls-key', write('client.key', client.key));
    const as = (text: string): string[] => ['--credentials', write('credentials', `${text}\n`)];
    const user = (name: string): string => `username: ${name}\npassword: ${PASSWORD}`;
    const create = ['user', 'create', 'cy', '--password-stdin', ...as(user('zoë'))];
    await run(create, encode(`${PASSWORD}\r\n`));
    for (const [credentials, principal] of [
      ...['zoë', 'bob', 'cy'].map((name) => [user(name), `User:${name}`]),
      [near.token('dee', Date.now() + 600_000), ':dee'],
      [far.token('eve', Date.now() + 600_000), 'User:far:eve'],
    ])
      expect(await run(['user', 'whoami', ...as(credentials)])).toContain(principal);
  });

  test('declarations, records, events, offsets and the key of backups', async () => {
    const { at, write } = folderIn(encode);
    const declared = write('cluster.yaml', '# Zoë\ntopics:\n  t: { partitionCount: 1 }\n');
    await using broker = await startBroker({ apply: declared });
    const run = commandsAt(broker.address);
    const valuesOf = (topic: string) =>
      run(['consume', topic, '--from', 'earliest', '--until-end']);
    await run(['apply', write('more.yaml', 'stores:\n  s: { partitionCount: 1 }\n')]);
    await run(['produce', 't', '--file', write('lines', 'Zoë\n🍌\n')]);
    expect(await valuesOf('t')).toBe('Zoë\n🍌\n');
    await run(['events', 'append', 's', 'k', '--expected', 'none'], encode('Zoë\r\n'));
    expect(await valuesOf('s')).toBe('Zoë\n');
    await run(['events', 'import', 'i', '--file', write('events', '{"key":"k","value":"Zoë"}\n')]);
    expect(await valuesOf('i')).toContain('Zoë');

    const partitions = [{ topic: 't', partition: 0, offset: 1, metadata: 'Zoë' }];
    await run(['group', 'reset', 'g', '--from-file', write('g', JSON.stringify({ partitions }))]);
    expect(JSON.parse(await run(['group', 'describe', 'g', '--json']))).toMatchObject({
      partitions,
    });

    const key = await newKey();
    await run(['backup', 'create', at('backups'), '--key-file', write('backup.key', key)]);
    writeFileSync(at('plain.key'), key);
    await run(['backup', 'verify', at('backups'), '--key-file', at('plain.key')]);
  });

  test("Kafka's properties, with their stores and token", async () => {
    const { at, write } = folderIn(encode);
    const properties = (...lines: string[]) => read(readFileSync(write('p', lines.join('\n'))));
    const native = await properties(
      'security.protocol=SASL_SSL',
      'sasl.mechanisms=PLAIN',
      'sasl.username=zoë',
      `sasl.password=${PASSWORD}`,
      `ssl.ca.location=${write('ca.crt', ca.cert)}`,
    );
    expect(native.sasl).toMatchObject({ username: 'zoë', password: PASSWORD });
    expect(`${native.tls.ca}`).toContain(ca.cert.trim());
    write('token', 'a.b.c\n');
    const java = await properties(
      'security.protocol=SASL_PLAINTEXT',
      'sasl.mechanism=OAUTHBEARER',
      'sasl.jaas.config=org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule \\',
      '  required;',
      `sasl.oauthbearer.token.endpoint.url=${pathToFileURL(at('token'))}`,
      'client.id=zo\\u00eb',
    );
    expect([java.clientId, await java.sasl.token()]).toEqual(['zoë', 'a.b.c']);
  });

  test('a profile of AWS', async () => {
    const { at, write } = folderIn(encode);
    const variables = {
      AWS_PROFILE: 'zoë',
      AWS_CONFIG_FILE: write('config', '[profile zoë]\nregion = eu-north-1\n'),
      AWS_SHARED_CREDENTIALS_FILE: at('missing'),
    };
    expect((await readProfile((name) => variables[name]))('region')).toBe('eu-north-1');
  });

  test("the console's secret, which is empty if it has only a line end", async () => {
    const { write } = folderIn(encode);
    const issuer = tokenIssuer();
    const settings = {
      ...issuer.settings(pathToFileURL(write('keys.json', issuer.keys)).href),
      'console.oidc.issuer': issuer.iss,
      'console.oidc.client.id': 'console',
      'console.oidc.redirect.url': 'https://ops.test/',
      'console.oidc.client.secret.file': write('secret', '\n'),
    };
    await expect(consoleNode(settings)).rejects.toThrow('secret is empty');
  });
});

test.each(['latin1', 'utf16le'] as const)(
  'a password or an offset in %s without a mark is refused with its line',
  async (encoding) => {
    const { at, write } = folderIn((text) => Buffer.from(text, encoding));
    const advice = (name: string) => new RegExp(`${name}:1: .*save the file as UTF-8`);
    const { files } = nodeEnv();
    await expect(readAccessFile(write('access', 'users: { a: ä }'), files)).rejects.toThrow(
      advice('access'),
    );
    writeFileSync(at('access'), `users: { a: { passwordFile: ${write('password', 'ä')} } }`);
    await expect(readAccessFile(at('access'), files)).rejects.toThrow(advice('password'));
    await using broker = await startBroker();
    const context = { env: nodeEnv(), connect, variables: { VARVE_BROKERS: broker.address } };
    for (const args of [
      ['user', 'whoami', '--credentials', write('file', '{"username":"a","password":"ä"}')],
      ['group', 'reset', 'g', '--from-file', at('file')],
    ])
      expect(await varve(args, context)).toMatchObject({
        code: 2,
        stderr: expect.stringMatching(advice('file')),
      });
  },
);

import { createPrivateKey } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { AddressInfo } from 'node:net';
import { connect, createServer } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { type Files, read, refusal } from './reading.ts';

const pathOf = (name: string): string =>
  fileURLToPath(new URL(`../../../../fixtures/${name}`, import.meta.url)).replaceAll('\\', '/');
const pem = (name: string): string => readFileSync(pathOf(`tls/${name}`), 'utf8');
const store = (kind: string, name: string, password = 'store-secret'): string =>
  `ssl.${kind}.location=${pathOf(`kafka-stores/${name}`)}\nssl.${kind}.password=${password}\n`;
const oneLine = (text: string, gap: string): string => `${text.replaceAll('\n', gap)}\n`;

const SSL = 'security.protocol=SSL\n';
const TRUST = `ssl.truststore.type=PEM\nssl.truststore.location=${pathOf('tls/ca.crt')}\n`;
const ENCRYPTED = readFileSync(pathOf('kafka-stores/encrypted.key'), 'utf8');
const inline = (key: string, gap = ' \\\n  '): string =>
  `ssl.keystore.key=${oneLine(key.trim(), gap)}ssl.keystore.certificate.chain=${oneLine(pem('client.crt').trim(), gap)}`;
const FILES: Files = {
  'both.pem': `Bag Attributes\n${pem('ca.crt')}${ENCRYPTED}${pem('client.crt')}`,
  'traditional.key': createPrivateKey(pem('client.key')).export({
    type: 'sec1',
    format: 'pem',
    cipher: 'aes-128-cbc',
    passphrase: 'key-secret',
  }),
  large: new Uint8Array(1024 * 1024 + 1),
  cut: readFileSync(pathOf('kafka-stores/truststore.jks')).subarray(0, 500),
};

/** Shakes hands with a server, which answers with the name of the client if it trusts it. */
async function handshake(text: string, serverName = 'server'): Promise<string> {
  const { tls, warnings } = await read(SSL + text, FILES);
  expect(warnings).toEqual([]);
  const ca = [pem('ca.crt'), readFileSync(pathOf('kafka-stores/rsa-root.crt'))];
  const server = createServer(
    {
      key: pem(`${serverName}.key`),
      cert: pem(`${serverName}.crt`),
      ca,
      requestCert: true,
      rejectUnauthorized: false,
    },
    (socket) => {
      socket.on('error', () => {});
      socket.end(socket.authorized ? String(socket.getPeerCertificate().subject.CN) : 'nobody');
    },
  );
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const socket = connect({
    ...tls,
    host: '127.0.0.1',
    port: (server.address() as AddressInfo).port,
  });
  try {
    return String((await once(socket, 'data'))[0]);
  } finally {
    socket.destroy();
    server.close();
  }
}

test.each([
  ['a PEM file', TRUST],
  [
    'a PEM value',
    `ssl.truststore.certificates=${oneLine(pem('other-ca.crt') + pem('ca.crt'), ' ')}`,
  ],
  ["librdkafka's setting", `ssl.ca.location=${pathOf('tls/ca.crt')}`],
  ['its own certificate', `ssl.truststore.location=${pathOf('tls/server.crt')}`],
  ['PKCS#12 named .jks', store('truststore', 'truststore.jks')],
  ['legacy PKCS#12', store('truststore', 'legacy-truststore.p12')],
  ['PKCS#12 without a password', store('truststore', 'open-truststore.p12', '')],
  ['PKCS#12 of OpenSSL', store('truststore', 'openssl-truststore.p12')],
])('a broker is trusted through %s', async (_, text) => {
  expect(await handshake(text)).toBe('nobody');
  await expect(handshake(text, 'node')).rejects.toThrow(/verify|issuer/);
});

test.each([
  ['PEM values', inline(pem('client.key'))],
  ['PEM values without spaces', inline(pem('client.key'), '')],
  ['an encrypted PEM value', `${inline(ENCRYPTED, '\\n')}ssl.key.password=key-secret`],
  ['a PEM file in any order', 'ssl.keystore.location=both.pem\nssl.key.password=key-secret'],
  [
    "librdkafka's settings",
    `ssl.key.location=traditional.key\nssl.key.password=key-secret\nssl.certificate.location=${pathOf('tls/client.crt')}`,
  ],
  ['PKCS#12 named .jks', `${store('keystore', 'keystore.jks')}ssl.key.password=store-secret`],
  ['legacy PKCS#12', store('keystore', 'legacy-keystore.p12')],
  ['PKCS#12 of OpenSSL', store('keystore', 'openssl-keystore.p12')],
])('the client identifies itself with %s', async (_, text) => {
  expect(await handshake(TRUST + text)).toBe('varve test client');
});

test('an RSA key is presented with its intermediate authority', async () => {
  expect(await handshake(TRUST + store('keystore', 'rsa-keystore.p12'))).toBe('rsa client');
});

test('the authorities in a keystore are not trusted', async () => {
  await expect(handshake(store('keystore', 'keystore.jks'))).rejects.toThrow(/verify|self-signed/);
});

test.each(['', 'none'])(
  'the identification algorithm %j turns off only the check of the host name',
  async (value) => {
    const text = `${TRUST}ssl.endpoint.identification.algorithm=${value}`;
    await expect(handshake(TRUST, 'elsewhere')).rejects.toThrow('does not match');
    expect(await handshake(text, 'elsewhere')).toBe('nobody');
    await expect(handshake(text, 'node')).rejects.toThrow(/verify|issuer/);
  },
);

test('a JKS store is refused with the command that converts it', async () => {
  const files = { 'my trust.jks': readFileSync(pathOf('kafka-stores/real-truststore.jks')) };
  expect(await refusal(`${SSL}ssl.truststore.location=my trust.jks`, files)).toContain(
    "keytool -importkeystore -srckeystore 'my trust.jks' -destkeystore 'my trust.jks.p12' -deststoretype PKCS12",
  );
});

test.each([
  ['a JKS keystore', store('keystore', 'real-keystore.jks'), 'keytool -importkeystore'],
  [
    'a wrong store password',
    store('truststore', 'truststore.jks', 'secret'),
    'check ssl.truststore.password',
  ],
  ['a wrong key password', `${inline(ENCRYPTED)}ssl.key.password=secret`, 'check ssl.key.password'],
  ['a missing key password', inline(ENCRYPTED), 'check ssl.key.password'],
  ['a keystore without a key', store('keystore', 'truststore.jks'), 'holds 0 private keys'],
  ['a key of another certificate', inline(pem('stranger.key')), 'no certificate for the key'],
  ['a key alone', `ssl.key.location=${pathOf('tls/client.key')}`, 'ssl.certificate.location'],
  ['a certificate alone', 'ssl.certificate.location=both.pem', 'needs its key'],
  ['a value that is no PEM', 'ssl.truststore.certificates=secret', 'holds no certificate'],
  ['a damaged certificate', 'ssl.ca.pem=-----BEGIN CERTIFICATE----- secret -----END', 'damaged'],
  ['a truncated store', 'ssl.truststore.location=cut', 'cannot open'],
  ['a large store', 'ssl.truststore.location=large', '1 MiB'],
])('%s is refused without a secret', async (_, text, message) => {
  expect(await refusal(SSL + text, FILES)).toContain(message);
});

import { chmod, copyFile, mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { nodeEnv } from '../../../../src/base/env/node-env.ts';
import { silentLogger } from '../../../../src/base/telemetry/logger.ts';
import { readTlsFiles } from '../../../../src/server/security/tls-files.ts';
import { type LogLine, recordingLogger } from '../../../support/recording-logger.ts';

const folder = fileURLToPath(new URL('../../../fixtures/tls/', import.meta.url));
const cert = { certFile: `${folder}server.crt` };
const key = { keyFile: `${folder}server.key` };
const ca = { clientCaFile: `${folder}ca.crt` };

const nothing = { prefix: 'grpc.tls', certFile: '', keyFile: '', clientCaFile: '' };

const read = (...given: Partial<typeof nothing>[]) =>
  readTlsFiles(Object.assign({}, nothing, ...given), nodeEnv().files, silentLogger);

const begin = (bytes: Uint8Array | undefined) => Buffer.from(bytes!).toString().slice(0, 30);

test('without files there is no TLS', async () => {
  expect(await read()).toBeUndefined();
});

test('certificate and key are TLS, with the authorities it is mTLS', async () => {
  const plain = await read(cert, key);
  expect(begin(plain?.cert)).toContain('BEGIN CERTIFICATE');
  expect(begin(plain?.key)).toContain('BEGIN');
  expect(plain?.ca).toBeUndefined();
  expect(begin((await read(cert, key, ca))?.ca)).toContain('BEGIN CERTIFICATE');
});

test('half of it is refused: a listener must not be plain by mistake', async () => {
  for (const given of [[cert], [key], [ca], [cert, ca], [key, ca]]) {
    await expect(read(...given)).rejects.toThrow(
      /^grpc\.tls\.(cert|key)\.file: TLS needs both a certificate and its private key/,
    );
  }
});

test('what does not go together, or is none, is named with file and setting', async () => {
  const file = (name: string) => `${folder}${name}`;
  await expect(read(cert, { keyFile: file('client.key') })).rejects.toThrow(
    /^grpc\.tls\.key\.file: .+client\.key is not the private key of the certificate in .+server\.crt/,
  );
  await expect(read({ certFile: file('server.key') }, key)).rejects.toThrow(
    /^grpc\.tls\.cert\.file: .+server\.key holds no certificate in PEM/,
  );
  await expect(read(cert, { keyFile: file('server.crt') })).rejects.toThrow(
    /^grpc\.tls\.key\.file: .+server\.crt holds no private key/,
  );
  await expect(read(cert, key, { clientCaFile: file('ca.txt') })).rejects.toThrow('ca.txt');
  await expect(read(cert, key, { clientCaFile: file('README.md') })).rejects.toThrow(
    /^grpc\.tls\.client\.ca\.file: .+README\.md holds no certificate in PEM/,
  );
});

test('a file that is not there is named', async () => {
  await expect(read(cert, { keyFile: '/not/there.key' })).rejects.toThrow('/not/there.key: ENOENT');
});

test('a private key that every user can read is warned of, with its setting', async () => {
  const temporary = await mkdtemp(join(tmpdir(), 'varve-key-'));
  const keyFile = join(temporary, 'server.key');
  try {
    await copyFile(key.keyFile, keyFile);
    const warnings = async (mode: number) => {
      await chmod(keyFile, mode);
      const lines: LogLine[] = [];
      const settings = { ...nothing, ...cert, keyFile };
      await readTlsFiles(settings, nodeEnv().files, recordingLogger(lines));
      return lines.map(({ level, fields }) => [level, fields]);
    };
    expect(await warnings(0o640)).toEqual([]);
    const file = { setting: 'grpc.tls.key.file', file: keyFile };
    expect(await warnings(0o644)).toEqual([['warn', file]]);
  } finally {
    await rm(temporary, { recursive: true });
  }
});

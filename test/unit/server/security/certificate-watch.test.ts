import { X509Certificate } from 'node:crypto';
import { copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect, type PeerCertificate } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { nodeEnv } from '../../../../src/base/env/node-env.ts';
import { parseAddress } from '../../../../src/base/rpc/address.ts';
import { silentLogger } from '../../../../src/base/telemetry/logger.ts';
import { PrometheusMetrics } from '../../../../src/base/telemetry/prometheus-metrics.ts';
import { startServer } from '../../../../src/server/main.ts';
import { CertificateWatch } from '../../../../src/server/security/certificate-watch.ts';
import { readTlsFiles } from '../../../../src/server/security/tls-files.ts';
import { issue } from '../../../support/certificates.ts';
import { type LogLine, recordingLogger } from '../../../support/recording-logger.ts';

const DAY_MS = 86_400_000;

let folder: string;
const own = (name: string): string => join(folder, name);
const fixture = (name: string): string =>
  fileURLToPath(new URL(`../../../fixtures/tls/${name}`, import.meta.url));

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'varve-certificates-'));
  for (const kind of ['crt', 'key']) await copyFile(fixture(`server.${kind}`), own(`own.${kind}`));
});
afterEach(() => rm(folder, { recursive: true }));

/** A watch whose time is `leftMs` before the certificate expires. */
async function open(leftMs: number, clientCaFile = '') {
  const files = { certFile: own('own.crt'), keyFile: own('own.key'), clientCaFile };
  const certificates = (await readTlsFiles(
    { prefix: 'grpc.tls', ...files },
    nodeEnv().files,
    silentLogger,
  ))!;
  const lines: LogLine[] = [];
  const time = { nowMs: certificates.expiresMs - leftMs };
  const clock = { wallMs: () => time.nowMs, monotonicMs: () => time.nowMs };
  let look: (() => void) | undefined;
  const timers = {
    after: (_: number, fn: () => void) => {
      look = fn;
      return { cancel() {}, unref() {} };
    },
    nextTurn() {},
  };
  const metrics = new PrometheusMetrics({ processMetrics: false });
  const deps = { clock, timers, metrics, logger: recordingLogger(lines) };
  const watch = new CertificateWatch([certificates], deps);
  const messages = () => lines.map(({ level, message }) => `${level}: ${message}`);
  return { certificates, watch, lines, messages, time, metrics, look: () => look!() };
}

test('of several authorities, the first to expire is told of', async () => {
  const [soon, late] = [10, 900].map((days) =>
    issue({ subject: ['CN=ca'], isAuthority: true, valid: [-1, days] }),
  );
  await writeFile(own('ca.crt'), late.cert + soon.cert);
  const { watch, time, messages, metrics } = await open(200 * 365 * DAY_MS, own('ca.crt'));
  time.nowMs = Date.now();
  await watch.renew();
  expect(messages()).toEqual(['warn: a certificate authority expires soon']);
  const seconds = Date.parse(new X509Certificate(soon.cert).validTo) / 1000;
  expect(await metrics.expose()).toContain(
    `varve_server_authority_expiry_seconds{settings="grpc.tls"} ${seconds}`,
  );
});

test('a certificate that expires is told of weeks before, once a day, and in the metrics', async () => {
  const { watch, messages, time, metrics, certificates } = await open(31 * DAY_MS);
  expect(messages()).toEqual([]);
  time.nowMs += 2 * DAY_MS;
  await watch.renew();
  await watch.renew();
  expect(messages()).toEqual(['warn: a certificate expires soon']);
  time.nowMs += 30 * DAY_MS;
  await watch.renew();
  expect(messages()[1]).toBe('error: a certificate has expired: it is refused by others');
  expect(await metrics.expose()).toContain(
    `varve_server_certificate_expiry_seconds{settings="grpc.tls"} ${certificates.expiresMs / 1000}`,
  );
});

test('renewed files are taken over when certificate and key are both there', async () => {
  const { certificates, look, messages, lines } = await open(60 * DAY_MS);
  const renewed = Promise.withResolvers<void>();
  certificates.whenRenewed(() => renewed.resolve());
  const { cert } = certificates;
  await copyFile(fixture('elsewhere.crt'), own('own.crt'));
  await expect(certificates.renew()).rejects.toThrow('is not the private key');
  expect(certificates.cert).toBe(cert);
  await copyFile(fixture('elsewhere.key'), own('own.key'));
  look();
  await renewed.promise;
  expect(certificates.cert).not.toEqual(cert);
  expect(await certificates.renew()).toBe(false);
  expect(messages()).toEqual(['info: a renewed certificate is in use']);
  expect(lines[0]!.fields).toMatchObject({ settings: 'grpc.tls' });
});

test('files that cannot be taken over are told of once', async () => {
  const { watch, messages, lines } = await open(60 * DAY_MS);
  await copyFile(fixture('elsewhere.crt'), own('own.crt'));
  await watch.renew();
  await watch.renew();
  expect(messages()).toHaveLength(1);
  expect(lines[0]!.fields['reason']).toMatch(/^grpc\.tls\.key\.file: .*own\.key/);
});

test('a running node shows a renewed certificate to who connects then', async () => {
  const tls = (prefix: string) => ({
    [`${prefix}.tls.cert.file`]: own('own.crt'),
    [`${prefix}.tls.key.file`]: own('own.key'),
  });
  await using server = await startServer({
    dataDir: own('data'),
    settings: {
      'grpc.listener': '127.0.0.1:0',
      'http.listener': '',
      ...tls('grpc'),
      ...tls('kafka'),
      'kafka.listeners': 'SSL://127.0.0.1:0',
    },
    logger: recordingLogger([]),
  });
  const addresses = [server.grpcAddress, ...server.kafkaAddresses];
  const names = async () =>
    (await Promise.all(addresses.map(shownAt))).map(({ subject }) => subject.CN);
  expect(await names()).toEqual(['varve test server', 'varve test server']);
  for (const kind of ['crt', 'key']) {
    await copyFile(fixture(`elsewhere.${kind}`), own(`own.${kind}`));
  }
  await server.renewCertificates();
  expect(await names()).toEqual(['varve test server elsewhere', 'varve test server elsewhere']);
});

function shownAt(address: string): Promise<PeerCertificate> {
  return new Promise((resolve, reject) => {
    const options = { ...parseAddress(address), rejectUnauthorized: false, ALPNProtocols: ['h2'] };
    const socket = connect(options, () => {
      resolve(socket.getPeerCertificate());
      socket.destroy();
    });
    socket.on('error', reject);
  });
}

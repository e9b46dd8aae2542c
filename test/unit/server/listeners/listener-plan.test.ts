import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { parseSettings } from '../../../../src/base/config/parse-settings.ts';
import { memoryEnv } from '../../../../src/base/env/memory-env.ts';
import { replaceFile } from '../../../../src/base/env/replace-file.ts';
import { planListeners } from '../../../../src/server/listeners/listener-plan.ts';
import { serverSettings } from '../../../../src/server/server-config.ts';
import { root } from '../../../support/examples.ts';
import { recordingLogger } from '../../../support/recording-logger.ts';

const TLS = { 'grpc.tls.cert.file': '/server.crt', 'grpc.tls.key.file': '/server.key' };
const MUTUAL = { ...TLS, 'grpc.tls.client.ca.file': '/ca.crt' };

test.each<[string, Record<string, string>, number]>([
  ['an open node', {}, 1],
  ['TLS on loopback', TLS, 1],
  ['client certificates', MUTUAL, 0],
  ['logins beyond loopback', { ...TLS, 'grpc.listener': '192.0.2.1:9095' }, 0],
  ['a listener that is set', { ...MUTUAL, 'kafka.listeners': '127.0.0.1:9092' }, 1],
])('the default Kafka listener is no way around gRPC: %s', async (_, given, count) => {
  const { files } = memoryEnv();
  for (const name of ['server.crt', 'server.key', 'ca.crt'])
    await replaceFile(files, '/', name, readFileSync(`${root}test/fixtures/tls/${name}`));
  const settings = new Map(Object.entries(given));
  const config = parseSettings(serverSettings, settings);
  const plan = await planListeners(config, settings, files, recordingLogger([]));
  expect(plan.kafka).toHaveLength(count);
});

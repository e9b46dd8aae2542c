import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { nodeEnv } from '../../src/base/env/node-env.ts';
import { silentLogger } from '../../src/base/telemetry/logger.ts';
import { connect } from '../../src/client/main.ts';
import { startServer } from '../../src/server/main.ts';
import { startBroker } from '../../src/testing/main.ts';
import { issue } from '../support/certificates.ts';
import { freePort } from '../support/ports.ts';
import { TemporaryFolder } from '../support/processes.ts';
import { Captured, varve } from '../unit/cli/run-varve.ts';

/** A command that runs until it is disposed. */
function running(args: string[], variables: Record<string, string>) {
  const [stdout, stderr, stop] = [new Captured(), new Captured(), new AbortController()];
  const ended = varve(args, {
    variables,
    stdout,
    stderr,
    signal: stop.signal,
    connect,
    env: nodeEnv(),
  });
  return {
    stderr,
    async printsAgain(text: string) {
      stdout.chunks.length = 0;
      expect(await Promise.race([stdout.until(text), ended])).toBeUndefined();
    },
    async [Symbol.asyncDispose]() {
      stop.abort();
      await ended;
    },
  };
}

test('a continuous backup outlasts a half-written pair, and a new authority', async () => {
  using folder = new TemporaryFolder();
  const file = (name: string) => `${folder.path}/${name}`;
  const issueAll = (name: string) => {
    const by = issue({ subject: [`CN=${name}`], isAuthority: true });
    writeFileSync(file('ca'), by.cert);
    for (const use of ['server', 'client'] as const) {
      const issued = issue({ subject: [`CN=${use}`], by, uses: [use], names: ['127.0.0.1'] });
      for (const part of ['cert', 'key']) writeFileSync(file(`${use}.${part}`), issued[part]);
    }
  };
  const address = `127.0.0.1:${await freePort()}`;
  const settings = {
    'grpc.listener': address,
    'http.listener': '',
    'kafka.listeners': '',
    'grpc.tls.cert.file': file('server.cert'),
    'grpc.tls.key.file': file('server.key'),
    'grpc.tls.client.ca.file': file('ca'),
  };
  const start = () => startServer({ dataDir: file('data'), settings, logger: silentLogger });
  issueAll('first');
  let server = await start();
  await using _ = { [Symbol.asyncDispose]: () => server[Symbol.asyncDispose]() };
  await using backup = running(['backup', 'create', file('backups'), '--every', '1s'], {
    VARVE_BROKERS: address,
    VARVE_TLS_CA: file('ca'),
    VARVE_TLS_CERT: file('client.cert'),
    VARVE_TLS_KEY: file('client.key'),
  });
  await backup.printsAgain('is complete');
  const halfWrite = () => writeFileSync(file('client.key'), issue({ subject: ['CN=next'] }).key);
  for (const change of [halfWrite, () => issueAll('second')]) {
    await server[Symbol.asyncDispose]();
    change();
    server = await start();
    // The first may have begun before the restart.
    for (let count = 0; count < 2; count++) await backup.printsAgain('is complete');
  }
  expect(backup.stderr.text).toContain('is not the private key');
});

test('a command moves to the user in its file when its own is deleted', async () => {
  using folder = new TemporaryFolder();
  await using broker = await startBroker({
    topics: { t: 1 },
    users: { old: 'one', next: 'two', root: 'three' },
    settings: { 'super.users': 'User:root' },
    grants: ['old', 'next'].map((user) => ({ user, consumer: 't' })),
  });
  await using client = await broker.connect({ auth: { username: 'root', password: 'three' } });
  const variables = { VARVE_BROKERS: broker.address, VARVE_CREDENTIALS: `${folder.path}/login` };
  writeFileSync(variables.VARVE_CREDENTIALS, 'username: old\npassword: one');
  await using consume = running(['consume', 't', '--from', 'earliest'], variables);
  const passes = (value: string) =>
    Promise.all([consume.printsAgain(value), client.producer().send({ topic: 't', value })]);
  await passes('before');
  writeFileSync(variables.VARVE_CREDENTIALS, 'username: next\n');
  await client.admin().deleteUser('old');
  await consume.stderr.until('cannot be reloaded');
  writeFileSync(variables.VARVE_CREDENTIALS, 'username: next\npassword: two');
  await passes('after');
});

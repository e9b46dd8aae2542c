import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { issue } from '../support/certificates.ts';
import { example } from '../support/examples.ts';
import { BrokerProcess, finished, TemporaryFolder, varveWith } from '../support/processes.ts';
import { tokenIssuer } from '../support/token-issuer.ts';

test("the manual's file lets service accounts and staff in", async () => {
  using folder = new TemporaryFolder();
  const write = (name: string, text: string): string => {
    writeFileSync(join(folder.path, name), text);
    return join(folder.path, name);
  };
  const kubernetes = tokenIssuer('https://kubernetes.default.svc.cluster.local');
  const staff = tokenIssuer('https://login.example.com');
  const ca = issue({ subject: ['CN=kubernetes'], isAuthority: true });
  const { cert, key } = issue({
    subject: ['CN=api'],
    by: ca,
    uses: ['server'],
    names: ['127.0.0.1'],
  });
  const api = createServer({ cert, key }, ({ headers }, response) => {
    response.writeHead(headers.authorization === 'Bearer of-node' ? 200 : 401).end(kubernetes.keys);
  });
  await once(api.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => api.close().closeAllConnections());
  write('ca.crt', ca.cert);
  write('token', 'of-node\n');
  const urls = [
    `https://127.0.0.1:${(api.address() as AddressInfo).port}`,
    pathToFileURL(write('keys.json', staff.keys)).href,
  ];
  const file = example('src/manual/operating/logins.md', 'Several issuers')
    .replace(/(?<=endpoint.url: ).+/g, () => urls.shift()!)
    .replace(/(?<=file: ).+\//g, '');
  const setting = `sasl.oauthbearer.issuers.file=${write('issuers.yaml', file)}`;
  await using broker = new BrokerProcess(
    join(folder.path, 'data'),
    '--set',
    setting,
    '--set',
    'access.mode=off',
  );
  await broker.start();

  for (const [issuer, name, subject] of [
    [kubernetes, 'k8s', 'system:serviceaccount:shop:billing'],
    [staff, 'staff', 'alice'],
  ] as const) {
    const variables = {
      VARVE_BROKERS: broker.address,
      VARVE_TOKEN: issuer.token(subject, Date.now() + 600_000),
    };
    const { stdout, stderr } = await finished(varveWith(variables, ['user', 'whoami']));
    expect(stdout, stderr).toContain(`User:${name}:${subject}`);
  }
});

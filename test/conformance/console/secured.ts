import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { Browser, BrowserContextOptions, Page } from 'playwright-core';
import { type Client, connect } from '../../../src/client/main.ts';
import { ClusterProcesses, LONG_SESSIONS } from '../../support/cluster-processes.ts';
import { TemporaryFolder } from '../../support/processes.ts';
import { createGroup, createQueue, pem, WITH_CERTIFICATES } from './scene.ts';

const CLIENT_SECRET = 'secret-of-the-console';

/**
 * Two nodes that enforce rights and ask for client certificates, with the console over TLS, and an
 * OpenID provider. `root` may do everything, and `ann` may consume `shop-*`. A password is the name
 * backward.
 */
export interface Secured extends AsyncDisposable {
  readonly client: Client;
  /** Uses a page of a new browser. Fails also if the page throws or breaks its content policy. */
  visit(
    place: string,
    use: (page: Page) => Promise<unknown>,
    options?: BrowserContextOptions,
  ): Promise<void>;
  urlOf(node: number): string;
}

export async function logIn(
  page: Page,
  user: string,
  password = [...user].reverse().join(''),
): Promise<void> {
  await page.getByLabel('User name').fill(user);
  await page.getByLabel('Password').fill(password);
  await page.getByRole('button', { name: 'Log in', exact: true }).click();
}

export async function startSecured(browser: Browser): Promise<Secured> {
  await using stack = new AsyncDisposableStack();
  const site = stack.adopt(createServer(), (each) => each.close().closeAllConnections());
  await once(site.listen(0, '127.0.0.1'), 'listening');
  const issuer = `http://127.0.0.1:${(site.address() as AddressInfo).port}`;
  const folder = stack.use(new TemporaryFolder());
  const settings = {
    ...WITH_CERTIFICATES,
    'http.tls.cert.file': pem('server.crt'),
    'http.tls.key.file': pem('server.key'),
    'access.mode': 'enforce',
    'super.users': 'User:CN=varve test client',
    'console.allowed.hosts': 'console.test',
    'offsets.topic.num.partitions': '2',
    'console.oidc.issuer': issuer,
    'console.oidc.client.id': 'varve',
    'console.oidc.client.secret.file': join(folder.path, 'secret'),
  };
  writeFileSync(settings['console.oidc.client.secret.file'], `${CLIENT_SECRET}\n`);
  const options = Object.entries(settings).flatMap(([key, value]) => ['--set', `${key}=${value}`]);
  const nodes = stack.use(await ClusterProcesses.started([1, 2], ...options, ...LONG_SESSIONS));
  // The browser resolves this name to 127.0.0.1. So the provider is another site, as a real one is.
  const urlOf = (node: number): string =>
    `https://${nodes.node(node).httpAddress.replace('127.0.0.1', 'console.test')}/`;
  await serveProvider(site, issuer, [urlOf(1), urlOf(2)]);
  const [ca, cert, key] = ['ca.crt', 'client.crt', 'client.key'].map((name) =>
    readFileSync(pem(name)),
  );
  const client = stack.use(
    await connect({ brokers: [nodes.node(1).address], tls: { ca: ca!, cert: cert!, key: key! } }),
  );
  await fill(client);
  const owned = stack.move();
  return {
    client,
    urlOf,
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
    async visit(place, use, options = {}) {
      await using page = await browser.newPage({ ignoreHTTPSErrors: true, ...options });
      const faults: string[] = [];
      page.setDefaultTimeout(30_000);
      page.on('pageerror', (error) => faults.push(`${error.stack}`));
      page.on(
        'console',
        (line) => /Content.Security|Trusted/.test(line.text()) && faults.push(line.text()),
      );
      await page.goto(`${urlOf(1)}#/${place}`);
      await use(page).catch(async (error: Error) => {
        faults.push(`${error.stack}`, (await page.textContent('body'))!.slice(-1500));
      });
      assert.ok(faults.length === 0, faults.join('\n'));
    },
  };
}

async function fill(client: Client): Promise<void> {
  const admin = client.admin();
  await admin.createUser('root', 'toor');
  await admin.createUser('ann', 'nna');
  await admin.grant([
    { user: 'root', admin: true },
    { user: 'ann', consumer: 'shop-*', group: 'shop*' },
    { user: 'oidc:carol', consumer: 'payroll' },
  ]);
  await admin.setQuota({ user: 'ann' }, { consumerByteRate: 10 * 1024 * 1024 });
  await admin.createTopics(['shop-orders', 'payroll'].map((name) => ({ name, partitionCount: 2 })));
  await createGroup(client, 'shop', 'shop-orders');
  await createGroup(client, 'accountants', 'payroll');
  await createQueue(client, 'shop-mailers', 'shop-mail', ['no such domain']);
  await using producer = client.producer();
  for (const partition of [0, 1])
    await producer.send({
      topic: 'shop-orders',
      partition,
      key: `order-${partition}`,
      value: 'paid',
    });
}

/** `oidc-provider`, at which everybody is `carol` and agrees at once. */
async function serveProvider(site: Server, issuer: string, redirects: string[]): Promise<void> {
  const { default: Provider } = await import('oidc-provider');
  const provider = new Provider(issuer, {
    clients: [{ client_id: 'varve', client_secret: CLIENT_SECRET, redirect_uris: redirects }],
    features: { devInteractions: { enabled: false } },
    pkce: { required: () => true },
    findAccount: (_: unknown, sub: string) => ({ accountId: sub, claims: () => ({ sub }) }),
    ttl: { Interaction: 600, Session: 600, Grant: 600, AccessToken: 600, IdToken: 600 },
  });
  const serve = provider.callback();
  site.on('request', async (request, response) => {
    if (!request.url!.startsWith('/interaction/')) return serve(request, response);
    const grant = new provider.Grant({ accountId: 'carol', clientId: 'varve' });
    grant.addOIDCScope('openid');
    const result = { login: { accountId: 'carol' }, consent: { grantId: await grant.save() } };
    await provider.interactionFinished(request, response, result);
  });
}

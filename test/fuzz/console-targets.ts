import type { IncomingMessage } from 'node:http';
import { parseSettings } from '../../src/base/config/parse-settings.ts';
import { memoryEnv } from '../../src/base/env/memory-env.ts';
import { silentLogger } from '../../src/base/telemetry/logger.ts';
import { wrongPassword } from '../../src/core/login/login.ts';
import { TrustedProxies } from '../../src/server/listeners/trusted-proxies.ts';
import { consoleSettings } from '../../src/tools/console/console-config.ts';
import { Refusal } from '../../src/tools/console/refusal.ts';
import { WebConsole } from '../../src/tools/console/web-console.ts';
import type { Target } from './target.ts';

const trespass = (): never => {
  throw new TypeError('a stranger got past the login');
};

const settings = { 'console.oidc.issuer': 'https://id.test', 'console.oidc.client.id': 'varve' };
const proxies = new TrustedProxies(['10.0.0.0/8', 'fd00::/8']);

const web = new WebConsole(parseSettings(consoleSettings, new Map(Object.entries(settings))), {
  env: memoryEnv(),
  logger: silentLogger,
  connect: trespass,
  openRehearsal: trespass,
  node: { nodeId: 1, version: '1', isReadOnly: false },
  // Discovery ends here, so no input leads to a connection.
  oidcSecret: () => Promise.reject(new Error('no provider')),
  access: () => ({
    mode: 'enforce',
    hasUsers: true,
    nodeName: 'node',
    versionOfRights: trespass,
    logins: {
      withPassword: () => Promise.reject(wrongPassword(undefined)),
      withClaims: (_, claims) => Promise.resolve(claims).then(trespass),
      whyEnded: trespass,
      watch: trespass,
    },
  }),
});

/** One line each: the call, `Host`, `Origin`, `Cookie`, `X-Forwarded-For`, the body. */
const requestOf = (name: string, body: object): Uint8Array =>
  Buffer.from(
    [
      ...[name, 'localhost:9644', 'https://localhost:9644'],
      'theme=dark; __Host-varve-login-VF6lOEYQA-=abc; __Host-varve-oidc-VF6lOEYQA-=9999999999999_a',
      ...['192.0.2.1, fd00::1, 10.0.0.1', JSON.stringify(body)],
    ].join('\n'),
  );

export const consoleTargets: readonly Target[] = [
  {
    name: 'requests to the console before a login',
    weight: 1,
    corpus: [
      ...['visitor', 'logout', 'beginOidc', 'topics'].map((name) => requestOf(name, {})),
      requestOf('login', { name: 'alice', password: 'secret' }),
      requestOf('finishOidc', { query: '?code=abc&state=def&iss=https%3A%2F%2Fid.test' }),
    ],
    async run(bytes) {
      const lines = Buffer.from(bytes).toString('latin1').split('\n');
      const [name, host, origin, cookie, hops = '', ...rest] = lines;
      const body = Buffer.from(rest.join('\n'), 'latin1');
      const framing = { 'content-type': 'application/json', 'content-length': `${body.length}` };
      const request = {
        method: 'POST',
        headers: { host, origin, cookie, ...framing },
        toArray: async () => [body],
      } as IncomingMessage;
      const route = { isEncrypted: true, isPrivate: true, needsLogin: true };
      const { status, body: response } = await web.respond(
        request,
        `/console/api/${name}`,
        { ...route, host: proxies.browserIn(hops) ?? '' },
        new AbortController().signal,
      );
      if (status !== 200 && status !== 401) throw new Refusal(status, response);
      if (status === 200 && name !== 'visitor' && name !== 'logout') trespass();
    },
    refuses: (error) => error instanceof Refusal,
  },
];

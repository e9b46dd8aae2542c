import { readFileSync, writeFileSync } from 'node:fs';
import { request as plainRequest } from 'node:http';
import { request as secureRequest } from 'node:https';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { connect } from '../../src/client/main.ts';
import { startServer } from '../../src/server/main.ts';
import { TemporaryFolder } from '../support/processes.ts';
import { type LogLine, recordingLogger } from '../support/recording-logger.ts';

export const pem = (name: string): string =>
  fileURLToPath(new URL(`../fixtures/tls/${name}`, import.meta.url));

export const passwordOf = (user: string): string => `hush-${user}`;

/** What a browser does with cookies. */
export class Browser {
  readonly cookies = new Map<string, string>();
  headers: Record<string, string>;
  url: string;

  constructor(url: string, headers: Record<string, string> = {}) {
    this.url = url;
    this.headers = headers;
  }

  async call(name: string, input: unknown = {}, given: Record<string, string> = {}) {
    const cookie = Array.from(this.cookies, (pair) => pair.join('=')).join('; ');
    const headers = { 'content-type': 'application/json', cookie, ...this.headers, ...given };
    const options = { method: 'POST', headers, ca: readFileSync(pem('ca.crt')), agent: false };
    const request = this.url.startsWith('https') ? secureRequest : plainRequest;
    const response = await new Promise<import('node:http').IncomingMessage>((resolve, reject) =>
      request(`${this.url}console/api/${name}`, options, resolve)
        .on('error', reject)
        .end(JSON.stringify(input)),
    );
    const set = response.headers['set-cookie'] ?? [];
    for (const [key, value] of set.map((each) => each.split(/[=;]/))) {
      if (value === '') this.cookies.delete(key!);
      else this.cookies.set(key!, value!);
    }
    const text = Buffer.concat(await response.toArray()).toString();
    return { status: response.statusCode, set, text, body: JSON.parse(text) };
  }

  async logIn(name: string): Promise<this> {
    const { status, text } = await this.call('login', { name, password: passwordOf(name) });
    if (status !== 200) throw new Error(text);
    return this;
  }

  /** The answer to the confirmation, or to the preview if that is refused. */
  async make(change: string, input: unknown) {
    const preview = await this.call('preview', { change, input });
    if (preview.status !== 200) return preview;
    const done = await this.call('confirm', { token: preview.body.token });
    return { ...done, text: preview.text + done.text };
  }
}

/**
 * A node that enforces rights. `root` may do everything; `ann`, `bob` and `nobody` have no rights.
 */
export async function consoleNode(settings: Record<string, string> = {}) {
  await using stack = new AsyncDisposableStack();
  const { path } = stack.use(new TemporaryFolder());
  const users = ['root', 'ann', 'bob', 'nobody'].map((name) => [name, passwordOf(name)]);
  const first = { users: Object.fromEntries(users), grants: [{ user: 'root', admin: true }] };
  writeFileSync(join(path, 'access.json'), JSON.stringify(first));
  const lines: LogLine[] = [];
  const server = stack.use(
    await startServer({
      dataDir: join(path, 'data'),
      logger: recordingLogger(lines),
      settings: {
        'grpc.listener': '127.0.0.1:0',
        'http.listener': '127.0.0.1:0',
        'kafka.listeners': '',
        'access.mode': 'enforce',
        'access.file': join(path, 'access.json'),
        'offsets.topic.num.partitions': '1',
        ...settings,
      },
    }),
  );
  const auth = { username: 'root', password: passwordOf('root') };
  const client = stack.use(await connect({ brokers: [server.grpcAddress], auth }));
  const owned = stack.move();
  return {
    server,
    client,
    admin: client.admin(),
    lines,
    browser: (headers?: Record<string, string>) => new Browser(server.consoleUrl, headers),
    audit: (event: string) =>
      lines
        .map(({ fields }) => fields['audit'] as Record<string, unknown> | undefined)
        .filter((line) => line?.['event'] === event),
    [Symbol.asyncDispose]: () => owned.disposeAsync(),
  };
}

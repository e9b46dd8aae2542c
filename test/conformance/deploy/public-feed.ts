// The HTTP guide lets nginx authenticate for anonymous visitors. They must get only one key.
import { deepStrictEqual, match, strictEqual } from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { type RequestOptions, request } from 'node:https';
import { example } from '../../support/examples.ts';
import type { Suite } from '../check.ts';
import { type BehindNginx, startBehindNginx } from './nginx.ts';

const FEED = '/live/gate';
const API = '/varve.records.v1.RecordService';
const PASSWORD = crypto.randomUUID();
const CREDENTIALS = btoa(`board:${PASSWORD}`);
const PRIVATE_QUERIES = ['topic=gates&key=LH401', 'topic=crews&key=LH400', 'topic=gates'];

interface Reply {
  readonly status: number | undefined;
  readonly text: string;
  /** The id of the first event, or empty. */
  readonly cursor: string;
  /** The values of the first event's records. */
  readonly values: readonly string[];
}

/** Reads a response up to its first event. Unlike `fetch`, it sends the path as it is. */
async function visit(site: BehindNginx, options: RequestOptions, body = ''): Promise<Reply> {
  const sent = request(`https://${site.address}`, {
    path: FEED,
    ...options,
    headers: { 'content-length': body.length, ...options.headers },
    ca: readFileSync(site.variables['VARVE_TLS_CA']!),
    agent: false,
    signal: AbortSignal.timeout(60_000),
  }).end(body);
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  let text = '';
  for await (const chunk of response) {
    text += chunk;
    if (/^data:[\s\S]*\n\n/m.test(text)) break;
  }
  const { records = [] } = JSON.parse(/^data:(.*)/m.exec(text)?.[1] ?? '{}');
  return {
    status: response.statusCode,
    text,
    cursor: /^id: ?(.*)/m.exec(text)?.[1] ?? '',
    values: records.map(({ value }: { value: string }) => value),
  };
}

async function prepare(folder: string): Promise<BehindNginx> {
  const location = example('src/manual/guides/http.md', 'Publish one key to browsers');
  await using stack = new AsyncDisposableStack();
  const site = stack.use(
    await startBehindNginx(folder, location.replace('CREDENTIALS', CREDENTIALS)),
  );
  const admin = site.client.admin();
  await admin.createUser('board', PASSWORD);
  // The second grant goes beyond the guide, so that only the proxy protects that topic.
  await admin.grant([
    { user: 'board', consumer: 'gates' },
    { user: 'board', consumer: 'crews', producer: 'crews' },
  ]);
  for (const [topic, key, value] of [
    ['gates', 'LH400', 'A26'],
    ['gates', 'LH401', 'private'],
    ['crews', 'LH400', 'private'],
  ] as const) {
    await admin.createTable(topic);
    await site.client.table(topic, { value: 'string' }).put(key, value);
  }
  stack.move();
  return site;
}

export const publicFeedSuite: Suite<BehindNginx> = {
  name: 'One key for anonymous visitors through nginx',
  prepare,
  checks: {
    'a visitor gets the key, and resumes after the last event': async (site) => {
      const origin = `https://${site.address}`;
      const first = await visit(site, { headers: { origin, accept: 'text/event-stream' } });
      deepStrictEqual(first.values, ['A26']);
      const headers = { 'last-event-id': first.cursor };
      deepStrictEqual((await visit(site, { headers })).values, []);
      await site.client.table('gates', { value: 'string' }).put('LH400', 'A26');
      deepStrictEqual((await visit(site, { headers })).values, ['A26']);
    },
    'other, duplicated and encoded parameters have no effect': async (site) => {
      for (const query of [
        ...PRIVATE_QUERIES,
        'key=',
        '&key=LH401',
        'topic=gates&key=LH400&key=LH401',
        'topic=crews&topic=gates&key=LH400',
        'topic=gates&key=LH400&%6bey=LH401&%74opic=crews',
        'key=LH400%26topic%3Dcrews',
        `keyBase64=${btoa('LH401')}`,
        'format=base64',
        'cursor=wrong',
      ])
        deepStrictEqual((await visit(site, { path: `${FEED}?${query}` })).values, ['A26'], query);
    },
    'headers and a body have no effect': async (site) => {
      const headers = { 'connect-protocol-version': '1', authorization: 'Bearer wrong' };
      deepStrictEqual((await visit(site, { headers }, '{"topic":"crews"}')).values, ['A26']);
    },
    'other HTTP methods are refused': async (site) => {
      const headers = { 'content-type': 'application/json' };
      for (const method of ['POST', 'PUT', 'PATCH', 'DELETE', 'HEAD', 'OPTIONS']) {
        const { status } = await visit(site, { method, headers }, '{"topic":"crews"}');
        strictEqual(status, 405, method);
      }
    },
    'other calls and paths get no credentials': async (site) => {
      const headers = { 'content-type': 'application/json' };
      for (const call of ['Send', 'Append', 'Read', 'Consume', 'Take']) {
        const options = { method: 'POST', path: `${API}/${call}`, headers };
        strictEqual((await visit(site, options, '{}')).status, 401, call);
      }
      for (const path of [
        `${API}/Read?topic=gates&key=LH400`,
        `${FEED}/../..${API}/Read?topic=crews`,
        `${FEED}%2f..%2f..${API}/Read?topic=crews`,
        `${FEED}%3Ftopic=crews`,
        `${FEED}&format=text`,
        `${FEED}1`,
      ])
        match(`${(await visit(site, { path })).status}`, /^4/, path);
    },
    'the cursor of another topic or key is refused': async (site) => {
      for (const query of PRIVATE_QUERIES) {
        const headers = { authorization: `Basic ${CREDENTIALS}` };
        const { cursor, text } = await visit(site, { path: `${API}/Read?${query}`, headers });
        match(text, /private/);
        const { status } = await visit(site, { headers: { 'last-event-id': cursor } });
        match(`${status}`, /^4/, query);
      }
    },
  },
};

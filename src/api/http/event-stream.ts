import type {
  ReadRequest,
  ReadResponse,
} from '../../base/rpc/generated/varve/records/v1/records.ts';
import type { ConnectError } from './connect-errors.ts';
import type { Exchange } from './exchange.ts';
import type { Formatted } from './json-responses.ts';
import { EVENTS_TYPE } from './request-head.ts';

/** Proxies end a connection that is silent for 30 or 60 seconds. */
const KEEP_ALIVE_MS = 15_000;
const RETRY_MS = 1_000;

type Parts = readonly (string | Uint8Array)[];

/**
 * Sends each response of `Read` as one event, whose id is its cursor. A client drops an event that
 * was cut off, so it resumes without a gap or repeat. It ends at any error, also one that may
 * pass: this node may be cut off, while a new connection could reach another.
 */
export async function streamEvents(
  exchange: Exchange,
  request: ReadRequest,
  read: (request: ReadRequest) => Promise<Formatted<ReadResponse>>,
): Promise<never> {
  let cursor = `${exchange.request.headers['last-event-id'] || request.cursor}`;
  // The first event comes at once, so that a reader from the end has a position to resume at.
  // A negative wait must fail that first read, or an `EventSource` would connect for ever.
  let waitMs = Math.min(request.waitMs, 0);
  const send = (parts: Parts) => exchange.write(eventBytes(exchange, parts));
  // A function of its own, so that no response stays in memory during the next wait.
  const nextEvent = async (): Promise<Parts> => {
    const { response, line } = await read({ ...request, cursor, waitMs });
    const isNews = waitMs === 0 || response.cursor !== cursor || response.records.length > 0;
    cursor = response.cursor;
    waitMs = request.waitMs || KEEP_ALIVE_MS;
    return isNews ? [`id: ${cursor}\ndata: `, line, '\n'] : [':\n\n'];
  };
  for (;;) await nextEvent().then(send);
}

/** An `EventSource` connects again after this. It would give up for good after the status 503. */
export function endEvents(exchange: Exchange, { json }: ConnectError): void {
  exchange.end(eventBytes(exchange, [`event: error\ndata: ${json}\n\n`]));
}

/** Begins the response if this is its first event. */
function eventBytes(exchange: Exchange, parts: Parts): Buffer {
  if (exchange.hasBegun) return joined(parts);
  // A balancer should choose anew for the next stream.
  exchange.endKeepAlive();
  exchange.begin(200, {
    'content-type': `${EVENTS_TYPE}; charset=utf-8`,
    'cache-control': 'no-store, no-transform',
    'x-accel-buffering': 'no',
  });
  return joined([`retry: ${RETRY_MS}\n`, ...parts]);
}

const joined = (parts: Parts): Buffer =>
  Buffer.concat(parts.map((part) => (typeof part === 'string' ? Buffer.from(part) : part)));

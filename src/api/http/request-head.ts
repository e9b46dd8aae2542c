import type { IncomingMessage } from 'node:http';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { recordMethods } from '../../base/rpc/api/record-service.ts';
import { HttpError } from './connect-errors.ts';
import { FORMATS, type Format, type JsonMethod, jsonMethods } from './json-schema.ts';

export const JSON_TYPE = 'application/json';
export const PROTO_TYPE = 'application/proto';
export const EVENTS_TYPE = 'text/event-stream';

/** What the URL and the headers of a request ask for. */
export interface RequestHead {
  readonly call: JsonMethod;
  readonly format: Format;
  readonly isProto: boolean;
  readonly wantsEvents: boolean;
  /** The fields of a GET request. */
  readonly query: URLSearchParams | undefined;
  readonly isGzipped: boolean;
  readonly acceptsGzip: boolean;
  readonly timeoutMs: number | undefined;
}

type Head = Pick<IncomingMessage, 'method' | 'url' | 'headers'>;

/** @throws ApiError */
export function readHead({ method, url = '', headers }: Head): RequestHead {
  const path = url.split('?', 1)[0]!;
  const call = jsonMethods.get(path);
  if (call === undefined) {
    const detail = `there is no such call; POST to ${[...jsonMethods.keys()].join(', ')}`;
    throw new HttpError(404, Errors.UNSUPPORTED_VERSION, detail);
  }
  const isRead = path === recordMethods.read.path;
  const isGet = isRead && method === 'GET';
  if (method !== 'POST' && !isGet) {
    const allow = isRead ? 'GET, POST' : 'POST';
    throw new HttpError(405, Errors.UNSUPPORTED_VERSION, `this call takes ${allow}`, { allow });
  }
  const query = queryOf(url.slice(path.length));
  const format = formatOf(query, headers);
  query.delete('format');
  const [stray] = query.keys();
  if (!isGet && stray !== undefined)
    throw invalid(`the query of a POST takes only format; put ${stray.slice(0, 64)} into the body`);
  const isProto = !isGet && bodyTypeOf(headers) === PROTO_TYPE;
  const wantsEvents = isGet || (headers.accept?.startsWith(EVENTS_TYPE) ?? false);
  if (wantsEvents && (!isRead || isProto))
    throw new HttpError(406, Errors.INVALID_REQUEST, `only Read in JSON gives ${EVENTS_TYPE}`);
  return {
    call,
    format,
    isProto,
    wantsEvents,
    query: isGet ? query : undefined,
    isGzipped: isGzipped(headers),
    acceptsGzip: /\bgzip\b(?! ?; ?q=0(?!\.\d{0,2}[1-9]))/i.test(headers['accept-encoding'] ?? ''),
    timeoutMs: timeoutOf(headers),
  };
}

const invalid = (detail: string): ApiError => new ApiError(Errors.INVALID_REQUEST, detail);

/** `URLSearchParams` alone would replace bad bytes, so that the caller would read another key. */
function queryOf(text: string): URLSearchParams {
  try {
    decodeURIComponent(text);
  } catch {
    throw invalid('the query must be percent-encoded UTF-8; keyBase64 takes any bytes');
  }
  return new URLSearchParams(text);
}

function formatOf(query: URLSearchParams, headers: Head['headers']): Format {
  const version = headers['connect-protocol-version'];
  if (version !== undefined && version !== '1') throw invalid('Connect-Protocol-Version must be 1');
  // Generated clients send the header. A person's "abcd" must not pass for base64.
  if (!query.has('format')) return version === undefined ? 'text' : 'base64';
  const format = FORMATS.find((each) => each === query.getAll('format').join());
  if (format === undefined) throw invalid(`format must be one of ${FORMATS.join(', ')}`);
  return format;
}

/** A browser sends these types to another origin only after a preflight, which is never granted. */
function bodyTypeOf({ 'content-type': given = '' }: Head['headers']): string {
  const type = given.toLowerCase().replace(/ ?; ?charset="?utf-?8"?$/, '');
  if (type === JSON_TYPE || type === PROTO_TYPE) return type;
  throw new HttpError(
    415,
    Errors.INVALID_REQUEST,
    `Content-Type must be ${JSON_TYPE} in UTF-8, as curl --json sets it, or ${PROTO_TYPE}`,
    { 'accept-post': `${JSON_TYPE}, ${PROTO_TYPE}` },
  );
}

function isGzipped({ 'content-encoding': given }: Head['headers']): boolean {
  const encoding = given?.toLowerCase() || 'identity';
  if (encoding === 'gzip' || encoding === 'identity') return encoding === 'gzip';
  throw new HttpError(
    501,
    Errors.UNSUPPORTED_VERSION,
    'Content-Encoding must be gzip or identity',
    {
      'accept-encoding': 'gzip',
    },
  );
}

function timeoutOf({ 'connect-timeout-ms': given }: Head['headers']): number | undefined {
  if (given === undefined) return undefined;
  if (/^\d{1,10}$/.test(`${given}`)) return Number(given);
  throw invalid('Connect-Timeout-Ms must be a whole number of at most 10 digits');
}

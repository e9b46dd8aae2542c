import { deepStrictEqual, ok } from 'node:assert/strict';
import { isUtf8 } from 'node:buffer';
import { MAX_DEPTH } from '../../src/api/http/json-reader.ts';
import { jsonOfQuery } from '../../src/api/http/json-requests.ts';
import { formatResponse } from '../../src/api/http/json-responses.ts';
import { FORMATS, type Format } from '../../src/api/http/json-schema.ts';
import { readHead } from '../../src/api/http/request-head.ts';
import { CorruptError } from '../../src/base/codec/reader.ts';
import { ApiError } from '../../src/base/model/errors.ts';
import { jsonMethod, parsed, SERVICE } from '../support/http-api.ts';
import type { Target } from './target.ts';

const VALUES = ['{"a":[1,-0.5e+10,true,false,null],\n"é":{}}', '"\\ud83d\\ude00\\n\\u00e9"', '120'];

const bodies = (value: string): Record<string, string> => ({
  Send: `{"topic":"t","id":"x","records":[{"key":"abcd","value":${value},"partition":1,"delay_ms":"5","headers":[{"key":"h","valueBase64":"/w=="}]},{}]}`,
  Append: `{"topic":"t","key":"abcd","values":[${value},${value}],"expectedVersion":-1}`,
  Read: '{"topic":"t","key":null,"limit":1e2,"fromOffset":9007199254740991,"skipDeleted":true}',
  Consume: '{ "group": "g", "topics": ["a", "\\u0062"], "cursor": "abc", "leave": false }',
  Take: '{"queue":"q","failed":[{"jobId":7,"error":"no","delayMs":0,"reject":true}]}',
});
const CALLS = Object.keys(bodies(''));

const refuses = (error: unknown): boolean => error instanceof CorruptError;

/** The first byte chooses the call. */
const requestTarget = (format: Format): Target => ({
  name: `HTTP body, format ${format}`,
  weight: 2,
  corpus: (format === 'json' ? VALUES : ['"YWJjZA=="']).flatMap((value) =>
    Object.values(bodies(value)).map((body, at) => Buffer.from(String.fromCharCode(at) + body)),
  ),
  run(bytes) {
    const call = CALLS[(bytes[0] ?? 0) % CALLS.length]!;
    const body = Buffer.from(bytes.subarray(1));
    const message = parsed(call, body, format);
    const plain = JSON.stringify(JSON.parse(new TextDecoder().decode(body)));
    if (format !== 'json') deepStrictEqual(parsed(call, plain, format), message);
    const codec = jsonMethod(call).method.request;
    deepStrictEqual(comparable(codec.decode(codec.encode(message))), comparable(message));
  },
  refuses,
});

function comparable(value: unknown): unknown {
  if (value instanceof Uint8Array) return [...value];
  if (typeof value !== 'object') return value;
  return Object.fromEntries(Object.entries(value!).map(([key, each]) => [key, comparable(each)]));
}

/** Whatever is stored, the answer is one line of JSON that holds it. */
const storedValueTarget: Target = {
  name: 'stored value as JSON',
  weight: 2,
  corpus: VALUES.map((value) => Buffer.from(value)),
  run(bytes) {
    const value = Buffer.from(bytes);
    const response = { records: [{ key: value, value }] };
    const written = formatResponse(jsonMethod('Read').response, response, 'json');
    const line = Buffer.from(written).toString().slice(0, -1);
    ok(!/[\r\n]/.test(line), 'the answer has a line break');
    const [record] = JSON.parse(line).records;
    deepStrictEqual(Buffer.from(record.key ?? Buffer.from(record.keyBase64, 'base64')), value);
    if ('value' in record) return deepStrictEqual(record.value, JSON.parse(`${value}`));
    deepStrictEqual(Buffer.from(record.valueBase64, 'base64'), value);
    const mayPassLimits = /\\ud/i.test(`${value}`) || `${value}`.split(/[[{]/).length > MAX_DEPTH;
    ok(mayPassLimits || !isJson(value), 'JSON was not recognised');
    throw new CorruptError('it is not JSON');
  },
  refuses,
};

function isJson(bytes: Buffer): boolean {
  try {
    JSON.parse(`${bytes}`);
    return isUtf8(bytes);
  } catch {
    return false;
  }
}

const queryTarget: Target = {
  name: 'HTTP query',
  weight: 1,
  corpus: [Buffer.from('topic=t&key=%C3%A9+%22&fromLatest=true&wait_ms=10&format=json')],
  run(bytes) {
    const url = `${SERVICE}/Read?${Buffer.from(bytes).toString('latin1')}`;
    const { call, query, format } = readHead({ method: 'GET', url, headers: {} });
    const { topic } = parsed('Read', jsonOfQuery(call.request, query!), format);
    deepStrictEqual(topic, query!.get('topic') ?? '');
  },
  refuses: (error) => refuses(error) || error instanceof ApiError,
};

export const httpTargets: readonly Target[] = [
  ...FORMATS.map(requestTarget),
  storedValueTarget,
  queryTarget,
];

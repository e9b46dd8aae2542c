import { once } from 'node:events';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { request as httpsRequest, type RequestOptions } from 'node:https';
import { text } from 'node:stream/consumers';
import { parseRequest } from '../../src/api/http/json-requests.ts';
import { type Format, jsonMethods } from '../../src/api/http/json-schema.ts';

export const SERVICE = '/varve.records.v1.RecordService';

export const jsonMethod = (call: string) => jsonMethods.get(`${SERVICE}/${call}`)!;

export function parsed(call: string, json: string | Buffer, format: Format = 'text') {
  const steps = parseRequest(jsonMethod(call).request, Buffer.from(json), format);
  for (;;) {
    const step = steps.next();
    if (step.done) return step.value;
  }
}

/** Makes a call on a new connection; a GET without a body. Unlike `fetch`, it sends any header. */
export async function open(
  url: string,
  call: string,
  body?: object | string,
  options: RequestOptions = {},
): Promise<IncomingMessage> {
  const request = (url.startsWith('https') ? httpsRequest : httpRequest)(
    `${url}${SERVICE}/${call}`,
    {
      agent: false,
      method: body === undefined ? 'GET' : 'POST',
      ...options,
      headers: { 'content-type': 'application/json', ...options.headers },
    },
  );
  request.on('error', () => {});
  request.end(typeof body === 'string' || Buffer.isBuffer(body) ? body : JSON.stringify(body));
  return (await once(request, 'response'))[0];
}

/** The fields of the answer, with its status and headers. */
export async function post(...call: Parameters<typeof open>) {
  const response = await open(...call);
  return {
    status: response.statusCode,
    headers: response.headers,
    ...JSON.parse(await text(response)),
  };
}

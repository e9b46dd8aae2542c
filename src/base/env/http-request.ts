import { type IncomingHttpHeaders, request as plainRequest } from 'node:http';
import { request as secureRequest } from 'node:https';

export interface HttpRequest {
  readonly method: string;
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: Uint8Array | undefined;
  readonly signal?: AbortSignal | undefined;
  /** The authorities to trust in place of Node's, in PEM. */
  readonly ca?: string | undefined;
  /** The largest body of a response; any by default. */
  readonly maxBytes?: number;
  /** Called for each piece of a successful response. */
  readonly onData?: (() => void) | undefined;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Uint8Array;
}

/** Makes one request, and follows no redirect. Rejects if no whole response comes. */
export type Http = (request: HttpRequest) => Promise<HttpResponse>;

const SILENCE_MS = 60_000;

export const nodeHttp: Http = ({
  method,
  url,
  headers,
  body,
  signal,
  ca,
  onData,
  maxBytes = Infinity,
}) =>
  new Promise((resolve, reject) => {
    const send = url.protocol === 'https:' ? secureRequest : plainRequest;
    const request = send(url, { method, headers, signal, ca, timeout: SILENCE_MS }, (response) => {
      const pieces: Buffer[] = [];
      let bytes = 0;
      response.on('data', (piece: Buffer) => {
        bytes += piece.length;
        if (response.statusCode! < 300) onData?.();
        if (bytes <= maxBytes) pieces.push(piece);
        else response.destroy(new Error(`its answer has more than ${maxBytes} bytes`));
      });
      response.on('error', reject);
      response.on('end', () =>
        resolve({
          status: response.statusCode!,
          headers: response.headers,
          body: Buffer.concat(pieces),
        }),
      );
    });
    request.on('timeout', () => request.destroy(new Error(`it was silent for ${SILENCE_MS} ms`)));
    request.on('error', reject);
    request.end(body);
  });

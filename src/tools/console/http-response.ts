import type { IncomingMessage } from 'node:http';

export interface HttpResponse {
  readonly status: number;
  readonly type: string;
  readonly body: string;
  readonly headers?: Readonly<Record<string, string | string[]>>;
}

/** How a request has reached the node. */
export interface Route {
  /** The IP address of the browser. */
  readonly host: string;
  /** The browser speaks TLS, to the node or to a trusted proxy. */
  readonly isEncrypted: boolean;
  /** Whether the connection is encrypted, or comes from this machine. */
  readonly isPrivate: boolean;
  /** The settings ask for a login, whatever `access.mode` is. */
  readonly needsLogin: boolean;
}

/**
 * What the HTTP server needs of the console. The types of the package reach this file. They must
 * not reach `web-console.ts`, whose types need those of valibot, which users do not have.
 */
export interface HttpHandler {
  respond(request: IncomingMessage, path: string, gone: AbortSignal): Promise<HttpResponse>;
}

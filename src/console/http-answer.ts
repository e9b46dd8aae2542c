import type { IncomingMessage } from 'node:http';

export interface HttpAnswer {
  readonly status: number;
  readonly type: string;
  readonly body: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/**
 * What the HTTP server needs of the console. The types of the package reach this file. They must not
 * reach `web-console.ts`, whose types need those of valibot, which users do not have.
 */
export interface AnswersHttp {
  answer(request: IncomingMessage, path: string, gone: AbortSignal): Promise<HttpAnswer>;
}

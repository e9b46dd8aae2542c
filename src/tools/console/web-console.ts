import type { IncomingMessage } from 'node:http';
import { orAbort } from '../../base/env/abortable.ts';
import { ApiError } from '../../base/model/errors.ts';
import { errorText } from '../../client/error-text.ts';
import { VarveError } from '../../client/errors.ts';
import type { LoginApi, UserApi } from './api.ts';
import { type CallContext, calls } from './calls.ts';
import type { ConsoleConfig } from './console-config.ts';
import type { HttpResponse, Route } from './http-response.ts';
import { Gate, type Visit } from './login/gate.ts';
import { checkHost, checkOrigin, SECURITY_HEADERS } from './login/guard.ts';
import { loginCalls } from './login/login-calls.ts';
import { Oidc, type OidcDeps } from './login/oidc.ts';
import { type SessionDeps, Sessions } from './login/sessions.ts';
import { type PageFiles, pageFiles } from './page-files.ts';
import { isDenial, Refusal } from './refusal.ts';
import { Semaphore } from './semaphore.ts';

const BODY_BYTES_MAX = 1024 * 1024;
const LOGIN_BYTES_MAX = 8 * 1024;
/** Shorter than the HTTP listener's idle timeout. */
const CALL_MS = 25_000;

const READS = /messages?$|^jobs?$|^deadLetters$|^queueActivity$/i;

/** What the console needs from its node. */
export type ConsoleDeps = SessionDeps & OidcDeps & Pick<CallContext, 'node' | 'openRehearsal'>;

/** Answers the requests of browsers: the files of the page, and its calls. */
export class WebConsole {
  readonly #config: ConsoleConfig;
  readonly #deps: ConsoleDeps;
  readonly #gate: Gate;
  readonly #oidc: Oidc | undefined;
  readonly #sessions: Sessions;
  readonly #calls = new Semaphore(24, 16);
  /** Calls that read records take memory and time from the broker. */
  readonly #reads = new Semaphore(4, 3);
  /**
   * By address. Strangers have slots of their own, so that they hold up nobody who is logged in.
   */
  readonly #logins = new Semaphore(32, 4);
  #files: Promise<PageFiles> | undefined;

  constructor(config: ConsoleConfig, deps: ConsoleDeps) {
    this.#config = config;
    this.#deps = deps;
    this.#gate = new Gate(config, deps);
    this.#oidc = config.oidcIssuer === '' ? undefined : new Oidc(config, deps);
    this.#sessions = new Sessions(config.sessionsMax, deps);
  }

  /** @param gone fires when the browser has gone away */
  async respond(
    request: IncomingMessage,
    path: string,
    route: Route,
    gone: AbortSignal,
  ): Promise<HttpResponse> {
    const name = /^\/console\/api\/(.*)/.exec(path)?.[1];
    const methods = name === undefined ? ['GET', 'HEAD'] : ['POST'];
    const headers = { ...SECURITY_HEADERS, allow: methods.join(', ') };
    const type = 'application/json; charset=utf-8';
    const visit = { ...route, headers: request.headers };
    try {
      checkHost(request.headers, this.#config.allowedHosts);
      if (!methods.includes(request.method ?? '')) throw new Refusal(405, `use ${methods[0]}`);
      if (name === undefined) return { status: 200, headers, ...(await this.#file(path, visit)) };
      checkOrigin(request.headers);
      const cookies: string[] = [];
      const response = Object.hasOwn(loginCalls, name)
        ? await this.#loginCall(name as keyof LoginApi, request, visit, cookies)
        : await this.#call(name, request, visit, gone);
      const body = JSON.stringify(response);
      return { status: 200, headers: { ...headers, 'set-cookie': cookies }, type, body };
    } catch (error) {
      const { status, message } = refusalOf(error, gone);
      return { status, headers, type, body: JSON.stringify({ error: message }) };
    }
  }

  /** Closes all sessions. A later call begins a new one. */
  release(): Promise<void> {
    return this.#sessions.close();
  }

  async #file(path: string, visit: Visit): Promise<Pick<HttpResponse, 'type' | 'body'>> {
    // The first sample is taken while the browser loads the page. A call reports a failure.
    if (path === '/')
      (async () => this.#sessions.of(this.#gate.visitorOf(visit)))().catch(() => {});
    this.#files ??= pageFiles();
    const file = (await this.#files)[path];
    if (file === undefined) throw new Refusal(404, 'the console has no such file; open /');
    return file;
  }

  async #loginCall(
    name: keyof LoginApi,
    request: IncomingMessage,
    visit: Visit,
    cookies: string[],
  ): Promise<unknown> {
    const input = await readJson(request, LOGIN_BYTES_MAX);
    // These two wait for nothing, and must work while others guess passwords.
    const free =
      name === 'visitor' || name === 'logout' ? undefined : this.#logins.take(visit.host);
    try {
      return await loginCalls[name](input, {
        config: this.#config,
        node: this.#deps.node,
        access: this.#deps.access(),
        gate: this.#gate,
        oidc: this.#oidc,
        sessions: this.#sessions,
        visit,
        cookies,
      });
    } finally {
      free?.();
    }
  }

  async #call(
    name: string,
    request: IncomingMessage,
    visit: Visit,
    gone: AbortSignal,
  ): Promise<unknown> {
    const { id, login } = this.#gate.visitorOf(visit);
    if (!Object.hasOwn(calls, name)) throw new Refusal(404, 'the console has no such call');
    const slots = READS.test(name) ? this.#reads : this.#calls;
    const free = slots.take(id === '' ? undefined : login.principal);
    const late = new AbortController();
    const timer = this.#deps.env.timers.after(CALL_MS, () => {
      const doubt = name === 'confirm' ? '; the change may still be made' : '';
      late.abort(new Refusal(504, `the cluster did not answer in ${CALL_MS / 1000} s${doubt}`));
    });
    const signal = AbortSignal.any([gone, late.signal]);
    // The slot stays taken until the work ends, even if the browser has gone.
    const work = this.#run(name as keyof UserApi, request, visit, signal).finally(() => {
      free();
      timer.cancel();
    });
    return await orAbort(work, signal);
  }

  async #run(
    name: keyof UserApi,
    request: IncomingMessage,
    visit: Visit,
    signal: AbortSignal,
  ): Promise<unknown> {
    const input = await readJson(request, BODY_BYTES_MAX);
    // The login may have ended while the body arrived.
    const visitor = this.#gate.visitorOf(visit);
    const { node, env, logger, connect, openRehearsal } = this.#deps;
    const who = { principal: visitor.login.principal, host: visitor.host };
    try {
      return await calls[name](input, {
        node,
        env,
        logger,
        who,
        signal,
        openRehearsal,
        session: await this.#sessions.of(visitor),
        connect: (nodeId, isPolling) => connect({ ...who, isPolling }, nodeId),
      });
    } catch (error) {
      // The end of a login closes its clients, and explains their errors best.
      if (VarveError.is(error)) this.#gate.visitorOf(visit);
      throw error;
    }
  }
}

async function readJson(request: IncomingMessage, maxBytes: number): Promise<unknown> {
  // Node reads no more than the length that a request has declared.
  if (!(Number(request.headers['content-length']) <= maxBytes)) {
    throw new Refusal(413, `a call must declare a length of at most ${maxBytes} bytes`);
  }
  try {
    const bytes = Buffer.concat(await request.toArray());
    return JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(bytes));
  } catch {
    throw new Refusal(400, 'the body of a call must be JSON in UTF-8');
  }
}

/** Rethrows a bug, for the listener to log. */
function refusalOf(error: unknown, gone: AbortSignal): Refusal {
  if (error instanceof Refusal) return error;
  if (gone.aborted && error === gone.reason) return new Refusal(408, 'the browser has gone away');
  // A login has failed.
  if (error instanceof ApiError)
    return new Refusal(error.error.retriable ? 503 : 401, error.message);
  if (!VarveError.is(error)) throw error;
  if (isDenial(error)) return new Refusal(403, errorText(error));
  const isMissing = ['UNKNOWN_TOPIC_OR_PARTITION', 'GROUP_ID_NOT_FOUND', 'UNKNOWN_QUEUE'].includes(
    error.code,
  );
  return new Refusal(isMissing ? 404 : error.retriable ? 503 : 409, errorText(error));
}

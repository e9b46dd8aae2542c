import { createHash } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { randomId } from '../../../base/env/random-id.ts';
import type { ClientEnv } from '../../../client/client-env.ts';
import type { AccessMode } from '../../../core/access/access-config.ts';
import type { Login, Origin } from '../../../core/login/login.ts';
import { type Logins, NO_LOGIN } from '../../../core/login/logins.ts';
import type { ConsoleConfig } from '../console-config.ts';
import { toEvict } from '../eviction.ts';
import type { Route } from '../http-response.ts';
import { Refusal } from '../refusal.ts';

const LOGINS_MAX = 1_000;

/** What the console needs to know of its node's access control, as it is now. */
export interface AccessView {
  readonly logins: Pick<Logins, 'withPassword' | 'withClaims' | 'whyEnded' | 'watch'>;
  readonly mode: AccessMode;
  readonly hasUsers: boolean;
  /** No other node of any cluster has it. */
  readonly nodeName: string;
  /** A text that changes whenever the rights of this principal may have changed. */
  versionOfRights(principal: string): string;
}

/** A request, as far as it tells who sends it. */
export interface Visit extends Route {
  readonly headers: IncomingHttpHeaders;
}

/** Somebody who may use the console. */
export interface Visitor {
  /** Tells one login from all others. Empty without a login. */
  readonly id: string;
  readonly login: Login;
  readonly host: string;
}

interface Ticket {
  readonly login: Login;
  readonly beganMs: number;
  usedMs: number;
}

type Config = Pick<ConsoleConfig, 'loginIdleMs' | 'loginLifetimeMs'>;

export interface GateDeps {
  readonly env: Pick<ClientEnv, 'clock' | 'random'>;
  /** @throws Refusal while the node does not serve */
  access(): AccessView;
}

export const originOf = ({ host, isEncrypted }: Route): Origin => ({
  host,
  isEncrypted,
  listener: 'console',
});

const hashOf = (text: string): string => createHash('sha256').update(text).digest('base64url');

/** Knows which cookie stands for which login, and admits or refuses each call. */
export class Gate {
  readonly #config: Config;
  readonly #deps: GateDeps;
  /**
   * By the hash of the cookie, so that neither memory nor timing tells one. The last used is last.
   */
  readonly #tickets = new Map<string, Ticket>();

  constructor(config: Config, deps: GateDeps) {
    this.#config = config;
    this.#deps = deps;
  }

  needsLogin(visit: Visit): boolean {
    return visit.needsLogin || this.#deps.access().mode === 'enforce';
  }

  /**
   * @throws Refusal with 401 if a login is missing. A cookie that no longer holds never counts as
   *   none.
   */
  visitorOf(visit: Visit): Visitor {
    const { host } = visit;
    const cookie = this.cookie(visit, 'login');
    if (cookie === undefined) {
      if (this.needsLogin(visit)) throw new Refusal(401, 'the console needs a login');
      return { id: '', login: NO_LOGIN, host };
    }
    checkRoute(visit);
    const id = hashOf(cookie);
    const ticket = this.#tickets.get(id);
    const ended = ticket && this.#deps.access().logins.whyEnded(ticket.login);
    // A node that is cut off cannot tell whether the login holds.
    if (ended !== undefined && ended === this.#deps.access().logins.whyEnded(NO_LOGIN))
      throw new Refusal(503, ended.message);
    this.#tickets.delete(id);
    if (ticket === undefined || ended !== undefined || this.#isOver(ticket))
      throw new Refusal(401, 'your login has ended; log in again');
    ticket.usedMs = this.#deps.env.clock.monotonicMs();
    this.#tickets.set(id, ticket);
    return { id, login: ticket.login, host };
  }

  /**
   * Returns the cookie for a new login. The id is always new, so nobody can plant one beforehand.
   */
  enter(visit: Visit, login: Login): string {
    checkRoute(visit);
    const { clock, random } = this.#deps.env;
    for (const [id, ticket] of this.#tickets) if (this.#isOver(ticket)) this.#tickets.delete(id);
    const cookie = randomId(random) + randomId(random);
    const nowMs = clock.monotonicMs();
    this.#tickets.set(hashOf(cookie), { login, beganMs: nowMs, usedMs: nowMs });
    if (this.#tickets.size > LOGINS_MAX)
      this.#tickets.delete(toEvict(this.#tickets, ({ login }) => login.principal));
    return this.setCookie(visit, 'login', cookie);
  }

  /** Ends the login of this browser, and returns its id if it had one. */
  leave(visit: Visit): string | undefined {
    const id = hashOf(this.cookie(visit, 'login') ?? '');
    return this.#tickets.delete(id) ? id : undefined;
  }

  /**
   * Two cookies of one name give a value that fits nothing: another site of the domain has set one.
   */
  cookie(visit: Visit, kind: 'login' | 'oidc'): string | undefined {
    const start = `${this.#nameOf(visit, kind)}=`;
    const values = (visit.headers.cookie ?? '')
      .split(';')
      .map((pair) => pair.trim())
      .filter((pair) => pair.startsWith(start));
    return values.length === 0 ? undefined : values.join(';').slice(start.length);
  }

  /** The header that sets a cookie until the browser closes. An empty value deletes it. */
  setCookie(visit: Visit, kind: 'login' | 'oidc', value: string): string {
    return [
      `${this.#nameOf(visit, kind)}=${value}`,
      'Path=/',
      'HttpOnly',
      'SameSite=Strict',
      ...(visit.isEncrypted ? ['Secure'] : []),
      ...(value === '' ? ['Max-Age=0'] : []),
    ].join('; ');
  }

  /** Browsers keep cookies by host name and not by port, so each node has a name of its own. */
  #nameOf({ isEncrypted }: Visit, kind: string): string {
    const node = hashOf(this.#deps.access().nodeName).slice(0, 10);
    return `${isEncrypted ? '__Host-' : ''}varve-${kind}-${node}`;
  }

  #isOver({ beganMs, usedMs }: Ticket): boolean {
    const nowMs = this.#deps.env.clock.monotonicMs();
    const { loginIdleMs, loginLifetimeMs } = this.#config;
    return nowMs - usedMs >= loginIdleMs || nowMs - beganMs >= loginLifetimeMs;
  }
}

export function checkRoute({ isPrivate }: Route): void {
  if (isPrivate) return;
  throw new Refusal(
    403,
    'a login from another machine needs TLS; set http.tls.cert.file and http.tls.key.file, or console.trusted.proxies',
  );
}

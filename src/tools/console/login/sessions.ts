import type { Timer } from '../../../base/env/ports.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import type { Client } from '../../../client/api/client.ts';
import type { ClientEnv } from '../../../client/client-env.ts';
import { toEvict } from '../eviction.ts';
import type { AccessView, Visitor } from './gate.ts';
import { Session } from './session.ts';

/** After this long without a call a session stops sampling and drops its clients. */
const IDLE_MS = 15 * 60_000;

/** On whose behalf a client of the console calls. */
export interface ConsoleCaller {
  readonly principal: string;
  readonly host: string;
  readonly isPolling: boolean;
}

export interface SessionDeps {
  readonly env: ClientEnv;
  readonly logger: Logger;
  /** @throws Refusal while the node does not serve */
  access(): AccessView;
  /** Opens a client that first asks this broker, or else this node. */
  connect(caller: ConsoleCaller, nodeId?: number): Promise<Client>;
}

interface Entry {
  readonly visitor: Visitor;
  readonly session: Promise<Session>;
  readonly unwatch: () => void;
  idle?: Timer;
}

/**
 * A session for each login and address. ACLs may name addresses, so even one user shares none
 * between two.
 */
export class Sessions {
  readonly #max: number;
  readonly #deps: SessionDeps;
  /** The last used is last. */
  readonly #entries = new Map<string, Entry>();

  constructor(max: number, deps: SessionDeps) {
    this.#max = max;
    this.#deps = deps;
  }

  async of(visitor: Visitor): Promise<Session> {
    const key = `${visitor.id} ${visitor.host}`;
    const entry = this.#entries.get(key) ?? this.#open(key, visitor);
    this.#entries.delete(key);
    this.#entries.set(key, entry);
    entry.idle?.cancel();
    entry.idle = this.#deps.env.timers.after(IDLE_MS, () => void this.#close(key));
    if (this.#entries.size > this.#max)
      void this.#close(toEvict(this.#entries, ({ visitor }) => visitor.login.principal));
    try {
      const session = await entry.session;
      session.follow(this.#deps.access().versionOfRights(visitor.login.principal));
      return session;
    } catch (error) {
      if (this.#entries.get(key) === entry) void this.#close(key);
      throw error;
    }
  }

  /** Closes the sessions of a login. */
  end(id: string): void {
    for (const [key, { visitor }] of this.#entries) if (visitor.id === id) void this.#close(key);
  }

  async close(): Promise<void> {
    await Promise.all(Array.from(this.#entries.keys(), (key) => this.#close(key)));
  }

  #open(key: string, visitor: Visitor): Entry {
    const { logins, versionOfRights } = this.#deps.access();
    const unwatch = logins.watch(visitor.login, () => void this.#close(key), true);
    const session = this.#connect(visitor, versionOfRights(visitor.login.principal));
    return { visitor, session, unwatch };
  }

  async #connect({ login: { principal }, host }: Visitor, rights: string): Promise<Session> {
    const { env, logger, connect } = this.#deps;
    const client = await connect({ principal, host, isPolling: false });
    try {
      const polling = await connect({ principal, host, isPolling: true });
      return new Session({ client, polling }, rights, env, logger);
    } catch (error) {
      await client.close();
      throw error;
    }
  }

  async #close(key: string): Promise<void> {
    const entry = this.#entries.get(key);
    this.#entries.delete(key);
    entry?.idle?.cancel();
    entry?.unwatch();
    await entry?.session.then((open) => open.close()).catch(() => {});
  }
}

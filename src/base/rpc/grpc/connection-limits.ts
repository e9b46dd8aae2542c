/** Most open connections; see the settings of the same names. */
export interface ConnectionCounts {
  readonly maxConnections: number;
  readonly maxConnectionsPerAddress: number;
  /** A proxy needs a connection for each waiting caller, so only the total limits it. */
  readonly proxies?: { has(address: string): boolean };
}

/** Counts connections. Those beyond a limit are unauthenticated, and get no response. */
export class ConnectionLimits {
  readonly #limits: ConnectionCounts;
  readonly #openByAddress = new Map<string, number>();
  #open = 0;

  constructor(limits: ConnectionCounts) {
    this.#limits = limits;
  }

  get connectionCount(): number {
    return this.#open;
  }

  /** Admits a connection until `left`, or returns the limit that it would exceed. */
  enter(address: string): 'total' | 'address' | null {
    const ofAddress = this.#openByAddress.get(address) ?? 0;
    if (this.#open >= this.#limits.maxConnections) return 'total';
    if (ofAddress >= this.#limits.maxConnectionsPerAddress && !this.#limits.proxies?.has(address))
      return 'address';
    this.#open++;
    this.#openByAddress.set(address, ofAddress + 1);
    return null;
  }

  /** An admitted connection has closed. */
  left(address: string): void {
    this.#open--;
    const rest = this.#openByAddress.get(address)! - 1;
    if (rest === 0) this.#openByAddress.delete(address);
    else this.#openByAddress.set(address, rest);
  }
}

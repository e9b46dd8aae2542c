import type { Random } from '../../base/env/ports.ts';
import { retryMs } from '../backoff.ts';
import type { BrokerRoutes } from './broker-routes.ts';

interface HealthRecord {
  /** Whether the last report was a failure. */
  hasFailed: boolean;
  /** The sequence number of the last report; 0 without any. */
  lastReport: number;
  /** Failed attempts in a row to keep a stream open. */
  streamFailures: number;
  reconnectAtMs: number;
}

/** About half a minute of reconnects. */
const UNREACHABLE_FAILURES = 70;

type Routes = Pick<BrokerRoutes, 'names' | 'nameOf'>;

/**
 * A client's record of each broker's health, like `ClusterConnectionStates` in Kafka's client. It
 * tells `BrokerChannels` which broker to call next, and producers and consumers when to reconnect.
 *
 * Records are kept by address, as it is not known which broker is behind a bootstrap address.
 */
export class BrokerHealth {
  readonly #bootstrap: readonly string[];
  readonly #routes: Routes;
  readonly #random: Random;
  readonly #records = new Map<string, HealthRecord>();
  #reportCount = 0;

  constructor(bootstrap: readonly string[], routes: Routes, random: Random) {
    this.#bootstrap = bootstrap;
    this.#routes = routes;
    this.#random = random;
  }

  /** The known brokers, then the bootstrap addresses: all brokers may have moved. */
  get addresses(): string[] {
    return [...new Set([...this.#routes.names, ...this.#bootstrap])];
  }

  /**
   * Healthy addresses, the latest response first; then failed ones, the oldest failure first. So
   * calls stay at a broker that works, and reach every address even with one attempt each.
   */
  healthyFirst(): string[] {
    return this.#sortedBy(({ hasFailed, lastReport }) => (hasFailed ? lastReport : -lastReport));
  }

  /** Round-robin order. It includes failed addresses, as the only healthy one may be stale. */
  leastRecentFirst(): string[] {
    return this.#sortedBy(({ lastReport }) => lastReport);
  }

  responded(address: string): void {
    this.#report(address, false);
  }

  failed(address: string): void {
    this.#report(address, true);
  }

  /** Makes a broker the first that the next call asks. */
  prefer(nodeId: number): void {
    this.responded(this.#addressOf(nodeId));
  }

  /** For a call that has failed everywhere, which says nothing about any one broker. */
  forgetFailures(): void {
    for (const record of this.#records.values()) {
      record.hasFailed = false;
      record.lastReport = 0;
    }
  }

  /**
   * Counts a broker as failed because it may be cut off from the cluster, and give stale responses.
   * So do the bootstrap addresses that no broker advertises, which may lead to the same one.
   */
  suspect(nodeId: number): void {
    const { names } = this.#routes;
    const aliases = this.#bootstrap.filter((address) => !names.includes(address));
    const addresses = [...aliases, this.#addressOf(nodeId)];
    // Repeated suspicion must not keep it last for ever: it may be the only broker that is left.
    if (addresses.every((address) => this.#recordOf(address).hasFailed)) return;
    for (const address of addresses) this.failed(address);
  }

  /** Whether streams to the broker have failed for much longer than a failover takes. */
  isUnreachable(nodeId: number): boolean {
    return this.#recordOf(this.#addressOf(nodeId)).streamFailures >= UNREACHABLE_FAILURES;
  }

  /** The monotonic time from which a new stream to the broker may be opened. */
  reconnectAtMs(nodeId: number): number {
    return this.#recordOf(this.#addressOf(nodeId)).reconnectAtMs;
  }

  /**
   * Starts the reconnect backoff, and returns its end. Streams that fail together count once.
   *
   * @param wasEstablished the broker had responded on the stream, so the backoff starts over
   */
  streamFailed(nodeId: number, nowMs: number, wasEstablished = false): number {
    const record = this.#recordOf(this.#addressOf(nodeId));
    if (nowMs >= record.reconnectAtMs) {
      if (wasEstablished) record.streamFailures = 0;
      record.reconnectAtMs = nowMs + retryMs(record.streamFailures++, this.#random);
    }
    return record.reconnectAtMs;
  }

  #report(address: string, hasFailed: boolean): void {
    const record = this.#recordOf(address);
    record.hasFailed = hasFailed;
    record.lastReport = ++this.#reportCount;
  }

  #sortedBy(rank: (record: HealthRecord) => number): string[] {
    return this.addresses.sort((a, b) => rank(this.#recordOf(a)) - rank(this.#recordOf(b)));
  }

  /** A broker whose address is unknown needs a backoff, too. */
  #addressOf(nodeId: number): string {
    return this.#routes.nameOf(nodeId) ?? `node ${nodeId}`;
  }

  #recordOf(address: string): HealthRecord {
    let record = this.#records.get(address);
    if (record === undefined) {
      const reconnectAtMs = Number.NEGATIVE_INFINITY;
      record = { hasFailed: false, lastReport: 0, streamFailures: 0, reconnectAtMs };
      this.#records.set(address, record);
    }
    return record;
  }
}

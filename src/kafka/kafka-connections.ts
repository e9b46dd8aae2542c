import type { Clock, Timers } from '../env/ports.ts';
import { servedApis } from './api-table.ts';
import { type ApiTable, Connection, type Wire } from './connection.ts';
import type { ListenerFacts } from './request-context.ts';

const apis: ApiTable = new Map(servedApis.map((api) => [api.key, api]));

export interface KafkaConnectionsParts {
  readonly clock: Clock;
  readonly timers: Timers;
  /**
   * Reports that a connection was ended. `reason` is the setting whose limit it exceeded, or one of
   * a few fixed texts.
   */
  onRefused(reason: string, peer: string, detail?: string): void;
}

/** All connections of Kafka clients to this broker, from every listener. */
export class KafkaConnections {
  readonly #parts: KafkaConnectionsParts;
  readonly #open = new Set<Connection>();
  #isStopping = false;

  constructor(parts: KafkaConnectionsParts) {
    this.#parts = parts;
  }

  get size(): number {
    return this.#open.size;
  }

  /** Starts to serve a connection that a listener has accepted. */
  connected(wire: Wire, peer: string, facts: ListenerFacts): Connection {
    const { clock, timers, onRefused } = this.#parts;
    const connection: Connection = new Connection(wire, {
      ...facts,
      clock,
      timers,
      apis,
      peer,
      onRefused: (reason, detail) => onRefused(reason, peer, detail),
      onClosed: () => this.#open.delete(connection),
    });
    this.#open.add(connection);
    if (this.#isStopping) connection.stop();
    return connection;
  }

  /** Stops reading requests. Each connection ends when the requests it has sent are answered. */
  stop(): void {
    this.#isStopping = true;
    for (const connection of [...this.#open]) connection.stop();
  }
}

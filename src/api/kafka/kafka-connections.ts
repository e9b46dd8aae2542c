import type { Clock, Timers } from '../../base/env/ports.ts';
import { ANONYMOUS } from '../../base/model/caller.ts';
import { servedApis } from './api-table.ts';
import { Connection } from './connection.ts';
import type { ApiTable, Encryption, Wire } from './connection-ports.ts';
import type { ListenerFacts } from './request-context.ts';
import { SocketTurns } from './socket-turns.ts';
import { Speakers } from './speakers.ts';

const apis: ApiTable = new Map(servedApis.map((api) => [api.key, api]));

/** The longest time for which `connection_creation_rate` holds a connection back. */
const MAX_DELAY_MS = 1_000;

export interface KafkaConnectionsDeps {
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
  readonly turns: SocketTurns;
  readonly #deps: KafkaConnectionsDeps;
  readonly #open = new Set<Connection>();
  /** Tracks each transactional producer's newest connection, to detect late requests. */
  readonly #speakers = new Speakers();
  #isStopping = false;

  constructor(deps: KafkaConnectionsDeps) {
    this.#deps = deps;
    this.turns = new SocketTurns(deps.timers);
  }

  get timers(): Timers {
    return this.#deps.timers;
  }

  get size(): number {
    return this.#open.size;
  }

  /**
   * Decides whether an address may open another connection. If it is over its quota, the decision
   * waits (KIP-612).
   */
  awaitQuota(
    host: string,
    { broker }: ListenerFacts,
    decided: (isAdmitted: boolean) => void,
  ): void {
    const client = { principal: ANONYMOUS, clientId: '', host };
    const charge = (count: number): number =>
      broker.quotas.charge(client, 'connection_creation_rate', count);
    const decide = (): void => {
      // A refused connection does not count, or a client that retries would never get in.
      const isAdmitted = charge(0) === 0;
      if (isAdmitted) charge(1);
      else this.#deps.onRefused('connection_creation_rate', host);
      decided(isAdmitted);
    };
    const waitMs = charge(0);
    if (waitMs === 0) decide();
    else this.#deps.timers.after(Math.min(waitMs, MAX_DELAY_MS), decide);
  }

  /** Starts to serve a connection that a listener has accepted. */
  connected(wire: Wire, peer: string, facts: ListenerFacts, encryption?: Encryption): Connection {
    const { clock, timers, onRefused } = this.#deps;
    const connection: Connection = new Connection(wire, {
      ...facts,
      clock,
      timers,
      apis,
      speaker: this.#speakers.next(),
      peer,
      encryption,
      onRefused: (reason, detail) => onRefused(reason, peer, detail),
      onClosed: () => this.#open.delete(connection),
    });
    this.#open.add(connection);
    connection.start();
    if (this.#isStopping) connection.stop();
    return connection;
  }

  /** Stops reading requests. Each connection ends when the requests it has sent are answered. */
  stop(): void {
    this.#isStopping = true;
    for (const connection of [...this.#open]) connection.stop();
  }
}

import type { BrokerApi, UseCases } from '../broker/broker-api.ts';
import type { KafkaConfig } from './kafka-config.ts';

/** The address at which clients of one listener reach a broker. */
export interface KafkaEndpoint {
  readonly nodeId: number;
  readonly host: string;
  readonly port: number;
  /** Empty if the broker has no rack. */
  readonly rack: string;
}

/** What all requests of one listener share. */
export interface ListenerFacts {
  readonly broker: BrokerApi;
  readonly config: KafkaConfig;
  /** The brokers that clients of this listener can reach, and those of `departed`, sorted by node id. */
  endpoints(departed?: readonly number[]): readonly KafkaEndpoint[];
}

/** What a handler gets besides the fields of its request. */
export interface RequestContext extends Omit<ListenerFacts, 'broker'> {
  /** What this client may ask for. */
  readonly broker: UseCases;
  readonly refusals: BrokerApi['refusals'];
  readonly version: number;
  readonly clientId: string;
  /** The address from which the client has connected. */
  readonly clientHost: string;
  /**
   * Calls back once, when the answer is sent or never will be. The handler can then release memory
   * that the answer used.
   */
  whenSent(fn: () => void): void;
  /** Ends the connection instead of answering, for errors that no answer can tell. */
  close(): void;
  /** Calls back if the connection closes before the request is answered. */
  whenClosed(fn: () => void): void;
}

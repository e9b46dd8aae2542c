import type { QuotaKey } from '../../core/metadata/access.ts';
import type { BrokerApi, UseCases } from '../broker-api.ts';
import type { ConnectionLogin } from './connection-login.ts';
import type { KafkaConfig } from './kafka-config.ts';
import type { Speaker } from './speakers.ts';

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
  /** Whether clients must log in with SASL. */
  readonly needsSasl?: boolean;
  /**
   * The brokers that clients of this listener can reach, and those of `departed`, sorted by node
   * id.
   */
  endpoints(departed?: readonly number[]): readonly KafkaEndpoint[];
}

/** What a handler gets besides the fields of its request. */
export interface RequestContext extends Pick<ListenerFacts, 'config' | 'endpoints'> {
  /** What this client may ask for. */
  readonly broker: UseCases;
  readonly refusals: BrokerApi['refusals'];
  readonly memory: Pick<BrokerApi['memory'], 'runningBytes' | 'activeBytes'>;
  readonly login: Pick<ConnectionLogin, 'handshake' | 'authenticate' | 'leftMs'>;
  /** Tells whether a transactional producer has moved on to a newer connection. */
  readonly speaker: Speaker;
  readonly version: number;
  readonly clientId: string;
  /** The address from which the client has connected. */
  readonly clientHost: string;
  /**
   * Calls back once, when the response is sent or never will be. The handler can then release
   * memory that the response used.
   */
  whenSent(fn: () => void): void;
  /**
   * Counts `amount` against a quota, and returns the throttle time. The connection is not read for
   * so long.
   */
  charge(key: QuotaKey, amount: number): number;
  /** Resolves when the throttle time is over; with false if the client has gone. */
  throttleEnded(): Promise<boolean>;
  /**
   * Resolves in a later turn of the event loop, so that long work leaves time to the other clients.
   */
  nextTurn(): Promise<void>;
  /**
   * Ends the connection instead of answering, for errors that no response can tell. `reason` is a
   * fixed text.
   */
  close(reason: string): void;
  /** Calls back if the connection closes before the request is answered. */
  whenClosed(fn: () => void): void;
}

import type { Broker } from '../broker/broker.ts';
import { callerGone } from '../rpc/error-message.ts';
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
  readonly broker: Broker;
  readonly config: KafkaConfig;
  /** The brokers that clients of this listener can reach, and those of `departed`, sorted by node id. */
  endpoints(departed?: readonly number[]): readonly KafkaEndpoint[];
}

/** What a handler gets besides the fields of its request. */
export interface RequestContext extends ListenerFacts {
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

/**
 * A signal for changes, which fires if the connection closes before the request is answered. The
 * client may then have asked another broker, so nothing more is begun for this request.
 */
export function signalOf({ whenClosed }: Pick<RequestContext, 'whenClosed'>): AbortSignal {
  const gone = new AbortController();
  whenClosed(() => gone.abort(callerGone()));
  return gone.signal;
}

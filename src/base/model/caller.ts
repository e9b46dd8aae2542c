/** The origin of a request. Every use case of a broker takes a caller. */
export interface Caller {
  /** In Kafka's form, such as `User:alice`. */
  readonly principal: string;
  /** The name that the client gives itself, or ''. Nothing proves it. */
  readonly clientId: string;
  /** The IP address that the request came from, or '' if it came from this process. */
  readonly host: string;
  /**
   * Set by the console for what it asks by itself, again and again. A denial then stays out of the
   * audit log.
   */
  readonly isPolling?: boolean;
  /**
   * Set by the console for a preview: a change is checked, but not made. Nodes that do not know
   * `REHEARSALS_LEVEL` would make it.
   */
  readonly isRehearsal?: boolean;
  /** Aborts when the caller no longer waits for the response. */
  readonly signal: AbortSignal;
}

/**
 * Quotas and other nodes get this much of a client id. A Kafka client may give itself one of 32 KB.
 */
export const MAX_CLIENT_ID = 256;

/** Kafka's principal for a connection without a login. */
export const ANONYMOUS = 'User:ANONYMOUS';

/** The caller of a node's own work, such as creating an internal topic. Its signal never aborts. */
export const nodeCaller: Caller = {
  principal: 'Node:self',
  clientId: '',
  host: '',
  signal: new AbortController().signal,
};

/** The reason of an event that a request has caused. */
export const askedBy = (
  { principal, host }: Pick<Caller, 'principal' | 'host'>,
  what = 'it',
): string =>
  `${principal === nodeCaller.principal ? 'a node' : principal}${host && ` at ${host}`} asked for ${what}`;

import type { Clock, Timers } from '../../base/env/ports.ts';
import type { Api } from './api.ts';
import type { ListenerFacts } from './request-context.ts';
import type { Speaker } from './speakers.ts';

/** The socket below a connection. */
export interface Wire {
  /**
   * Calls `sent` when the operating system has taken the bytes, or the socket is gone. Returns
   * false if the caller should wait for `drained` before it writes more.
   */
  write(pieces: readonly Uint8Array[], sent: () => void): boolean;
  pause(): void;
  resume(): void;
  /** What the socket has read since it was paused. */
  readonly bufferedBytes: number;
  /** Closes the socket. If `isGraceful`, it first sends what was written. */
  close(isGraceful: boolean): void;
}

/** All served APIs, by API key. */
export type ApiTable = ReadonlyMap<number, Api>;

/** What the TLS handshake of a connection has shown. */
export interface Encryption {
  /** The client's, in DER, if the listener has verified one. */
  readonly certificate?: Uint8Array | undefined;
}

/** What the Kafka API gives to a connection. */
export interface ConnectionDeps extends ListenerFacts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly apis: ApiTable;
  /** Tells whether a transactional producer has moved on to a newer connection. */
  readonly speaker: Speaker;
  /** The address of the client. */
  readonly peer: string;
  readonly encryption?: Encryption | undefined;
  /**
   * Reports that the connection was ended. `reason` is the setting whose limit it exceeded, or one
   * of a few fixed texts.
   */
  onRefused(reason: string, detail?: string): void;
  onClosed(): void;
}

import type { Socket } from 'node:net';
import type { Writable } from 'node:stream';
import { PeriodicTask } from '../../env/periodic-task.ts';
import type { Timers } from '../../env/ports.ts';
import { isFromOwnMachine } from '../../model/hosts.ts';
import type { StateHolder, StatePool } from '../../model/state-budget.ts';
import type { OnRefused, SocketEnds, TlsBudget } from '../transport.ts';
import { sliceWrites } from './sliced-writes.ts';

const KIB = 1024;
const LIMIT = 'state.tls.bytes';
/** What TLS takes for a connection whose messages are small. */
const QUIET_BYTES = 48 * KIB;
/**
 * The same for HTTP/2, with the read buffers. After an outage those of all connections grow within
 * one turn, when it is too late to close any.
 */
const HTTP2_BYTES = 100 * KIB;
/** The read buffers of a connection that has once read a whole TLS record between two checks. */
const READ_BYTES = 40 * KIB;
const RECORD_BYTES = 16 * KIB;
/** Every connection may write so much at once. Smaller slices would cost throughput. */
const MIN_SLICE_BYTES = 32 * KIB;
/** Of the budget, for all write buffers that are larger. */
const LARGE_WRITES_SHARE = 1 / 8;
/** Of what is left of that, for one connection. */
const OWN_SHARE = 1 / 64;
/** Beyond the budget, for the node's own machine, so that an operator can still get in. */
const LOCAL_SHARE = 1 / 64;
const CHECK_MS = 100;

interface Connection {
  /** The TCP socket below TLS. */
  readonly socket: Socket;
  readonly isHttp2: boolean;
  readBytes: number;
  writeBytes: number;
  /** The socket's count at the last check. */
  bytesRead: number;
  /** The check in which it last read or wrote. */
  usedAt: number;
}

/**
 * Keeps the TLS connections of all clients within a budget. Node holds their buffers outside the
 * heap, at the largest size that they ever had, until a connection closes. So writes are sliced,
 * grown buffers are a cache that gives way by closing the least recently used connection, and new
 * connections are refused when quiet ones fill the budget.
 */
export class TlsConnections implements TlsBudget {
  readonly #pool: StatePool;
  readonly #onRefused: OnRefused;
  readonly #check: PeriodicTask;
  readonly #connections = new Map<string, Connection>();
  readonly #quiet: StateHolder = { kind: 'connections', name: '' };
  readonly #grown: StateHolder = {
    kind: 'buffers',
    name: '',
    isCache: true,
    giveWay: (bytes) => this.#closeLeastUsed(bytes),
  };
  #quietBytes = 0;
  #readBytes = 0;
  #writeBytes = 0;
  #checks = 0;

  constructor(pool: StatePool, timers: Timers, onRefused: OnRefused) {
    this.#pool = pool;
    this.#onRefused = onRefused;
    this.#check = new PeriodicTask(
      { timers },
      {
        name: 'check TLS connections',
        intervalMs: CHECK_MS,
        run: () => this.#chargeReads(),
        isNeeded: () => this.#connections.size > 0,
      },
    );
  }

  admit(socket: Socket, isHttp2: boolean): boolean {
    const quietBytes = quietBytesOf(isHttp2);
    const isLocal = isFromOwnMachine(socket) || socket.remoteAddress === socket.localAddress;
    const extraBytes = isLocal ? LOCAL_SHARE * this.#pool.limitBytes : 0;
    if (!this.#pool.admits(quietBytes - extraBytes)) {
      const detail = `${this.#connections.size} TLS connections take all the memory that they may`;
      this.#onRefused(LIMIT, socket.remoteAddress ?? '', detail);
      return false;
    }
    const key = keyOf(socket);
    const usedAt = this.#checks;
    const connection = { socket, isHttp2, readBytes: 0, writeBytes: 0, bytesRead: 0, usedAt };
    // A client may use its port again before the end of its last connection is reported.
    this.#remove(key);
    this.#connections.set(key, connection);
    this.#quietBytes += quietBytes;
    this.#charge(0, 0);
    socket.once('close', () => this.#connections.get(key) === connection && this.#remove(key));
    this.#check.start();
    return true;
  }

  limitWrites(stream: Writable, ends: SocketEnds): void {
    const key = keyOf(ends);
    if (this.#connections.has(key)) sliceWrites(stream, (bytes) => this.#allow(key, bytes));
  }

  // Hot path: runs once per write.
  #allow(key: string, bytes: number): number {
    const connection = this.#connections.get(key);
    if (connection === undefined) return bytes;
    connection.usedAt = this.#checks;
    if (bytes <= connection.writeBytes) return bytes;
    const leftBytes = LARGE_WRITES_SHARE * this.#pool.limitBytes - this.#writeBytes;
    const ownBytes = Math.max(MIN_SLICE_BYTES, Math.floor(OWN_SHARE * leftBytes));
    const moreBytes = Math.max(0, Math.min(bytes, ownBytes) - connection.writeBytes);
    connection.writeBytes += moreBytes;
    this.#charge(0, moreBytes);
    return connection.writeBytes;
  }

  /** TLS reads past the socket's events, so only its count tells. */
  #chargeReads(): void {
    this.#checks++;
    for (const connection of this.#connections.values()) {
      const { bytesRead } = connection.socket;
      const newBytes = bytesRead - connection.bytesRead;
      connection.bytesRead = bytesRead;
      if (newBytes > 0) connection.usedAt = this.#checks;
      if (newBytes < RECORD_BYTES || connection.readBytes > 0 || connection.isHttp2) continue;
      connection.readBytes = READ_BYTES;
      this.#charge(READ_BYTES, 0);
    }
  }

  /** Only the growth counts as freed, as a client connects again. */
  #closeLeastUsed(wantedBytes: number): number {
    const grownOf = ({ readBytes, writeBytes }: Connection): number => readBytes + writeBytes;
    const grown = [...this.#connections].filter(([, each]) => grownOf(each) >= RECORD_BYTES);
    let freedBytes = 0;
    for (const [key, connection] of grown.sort(([, a], [, b]) => a.usedAt - b.usedAt)) {
      if (freedBytes >= wantedBytes) break;
      freedBytes += grownOf(connection);
      const detail = 'the least recently used connection is closed to free its buffers';
      this.#onRefused(LIMIT, connection.socket.remoteAddress ?? '', detail);
      this.#remove(key);
    }
    return freedBytes;
  }

  #remove(key: string): void {
    const connection = this.#connections.get(key);
    if (connection === undefined) return;
    this.#connections.delete(key);
    connection.socket.destroy();
    this.#quietBytes -= quietBytesOf(connection.isHttp2);
    this.#charge(-connection.readBytes, -connection.writeBytes);
  }

  #charge(moreReadBytes: number, moreWriteBytes: number): void {
    this.#readBytes += moreReadBytes;
    this.#writeBytes += moreWriteBytes;
    this.#pool.charge(this.#quiet, this.#quietBytes);
    this.#pool.charge(this.#grown, this.#readBytes + this.#writeBytes);
  }
}

const quietBytesOf = (isHttp2: boolean): number => (isHttp2 ? HTTP2_BYTES : QUIET_BYTES);

/** The TCP socket, the TLS socket and an HTTP/2 session share nothing else that is public. */
const keyOf = ({ remoteAddress, remotePort, localAddress, localPort }: SocketEnds): string =>
  `${remoteAddress} ${remotePort} ${localAddress} ${localPort}`;

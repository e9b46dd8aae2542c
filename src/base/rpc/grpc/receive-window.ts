import type { Http2Session } from 'node:http2';

/**
 * Bytes that an admitted client may send on one stream before the server reads them. 2 MiB give the
 * throughput of 4 MiB for the same CPU. 1 MiB costs 10 % more CPU, 512 KiB 20 %, and HTTP/2's
 * default of 64 KiB 100 %.
 */
export const SERVER_WINDOW_BYTES: number = 2 * 1024 * 1024;
/** No window is narrower. No budget covers it, so thousands of them must fit a small node. */
export const MIN_WINDOW_BYTES: number = 16 * 1024;
/** Bytes that a broker may send before a client has read them. */
export const CLIENT_WINDOW_BYTES: number = 4 * 1024 * 1024;
/** Beyond this, the credit of producers, consumers and followers limits the rate. */
const MAX_WINDOW_BYTES = 16 * 1024 * 1024;
/** A sender moves half a window in each round trip, so this allows 200 MB a second. */
const WINDOW_BYTES_PER_MS = 400_000;

type Session = Pick<
  Http2Session,
  'closed' | 'destroyed' | 'ping' | 'settings' | 'setLocalWindowSize'
>;

const windows = new WeakMap<Session, ReceiveWindow>();

/** The window of a connection. The first call opens it to `bytes`. */
export function windowOf(session: Session, bytes: number, shareBytes?: number): ReceiveWindow {
  let window = windows.get(session);
  if (window === undefined) {
    window = new ReceiveWindow(session, bytes, shareBytes);
    windows.set(session, window);
  }
  return window;
}

/**
 * Widens HTTP/2's flow-control windows of a busy connection to fit its round trip. It pings only
 * while data flow, as some proxies end a connection that pings without any.
 */
export class ReceiveWindow {
  readonly #session: Session;
  #bytes = 0;
  #maxBytes = MAX_WINDOW_BYTES;
  #shareBytes: number;
  /** The window of streams that the peer was told last. */
  #toldBytes = 0;
  /** Since the last ping. */
  #arrivedBytes = 0;
  /** Longer samples have waited behind data, or for a busy peer. */
  #shortestMs = Number.POSITIVE_INFINITY;
  #isPinging = false;
  #isTelling = false;

  constructor(session: Session, bytes: number, shareBytes: number = Number.POSITIVE_INFINITY) {
    this.#session = session;
    this.#shareBytes = shareBytes;
    this.#resize(bytes);
  }

  arrived(bytes: number): void {
    this.#arrivedBytes += bytes;
    if (this.#arrivedBytes < this.#bytes / 2 || !this.#isNarrow) return;
    this.#arrivedBytes = 0;
    // Each doubling takes another sample, so one slow ping does not open the window wide.
    this.#ping(() => {
      if (this.#isNarrow) this.#resize(2 * this.#bytes);
    });
  }

  /** Limits the windows of streams from now on. That of the connection buffers nothing. */
  limitTo(bytes: number): void {
    this.#maxBytes = bytes;
    this.#bytes = Math.min(this.#bytes, bytes);
    this.#tell();
  }

  /** Limits the windows of streams until the next call. */
  setShare(bytes: number): void {
    this.#shareBytes = bytes;
    this.#tell();
  }

  /** As in `CallContext`. */
  roundTripMs(): number {
    if (this.#shortestMs >= 1) this.#ping(() => {});
    return Number.isFinite(this.#shortestMs) ? this.#shortestMs : 0;
  }

  get #isNarrow(): boolean {
    return (
      this.#bytes <
      Math.min(this.#maxBytes, this.#shareBytes, this.#shortestMs * WINDOW_BYTES_PER_MS)
    );
  }

  get #isOpen(): boolean {
    return !this.#session.closed && !this.#session.destroyed;
  }

  #ping(onSample: () => void): void {
    if (this.#isPinging || !this.#isOpen) return;
    this.#isPinging = true;
    this.#session.ping((error, ms) => {
      this.#isPinging = false;
      if (error !== null) return;
      this.#shortestMs = Math.min(this.#shortestMs, ms);
      onSample();
    });
  }

  #resize(bytes: number): void {
    this.#bytes = bytes;
    if (!this.#isOpen) return;
    this.#tell();
    this.#session.setLocalWindowSize(bytes);
  }

  /** One change at a time: Node ends a connection with too many that are not acknowledged. */
  #tell(): void {
    const bytes = Math.min(this.#bytes, this.#shareBytes);
    if (bytes === this.#toldBytes || this.#isTelling || !this.#isOpen) return;
    [this.#toldBytes, this.#isTelling] = [bytes, true];
    this.#session.settings({ initialWindowSize: bytes }, () => {
      this.#isTelling = false;
      this.#tell();
    });
  }
}

import type { ServerHttp2Stream } from 'node:http2';
import type { MemoryOwner, MemoryPool } from '../../model/memory-pool.ts';
import type { UnreadMessages } from '../transport.ts';
import { type ReceiveWindow, SERVER_WINDOW_BYTES, windowOf } from './receive-window.ts';

/**
 * Watches what arrives on a call's stream. Node buffers a whole window for a call that is not read,
 * so what exceeds the usual window is charged to a pool. When that is full, its largest owner loses
 * a call.
 */
export class UnreadRequests implements UnreadMessages {
  readonly #stream: ServerHttp2Stream;
  readonly #pool: MemoryPool<UnreadMessages> | undefined;
  readonly #endCall: () => void;
  #isCharged = false;
  #isDestroyed = false;
  #owner: MemoryOwner = [''];
  window: ReceiveWindow | undefined;

  constructor(
    stream: ServerHttp2Stream,
    pool: MemoryPool<UnreadMessages> | undefined,
    endCall: () => void,
  ) {
    this.#stream = stream;
    this.#pool = pool;
    this.#endCall = endCall;
    // A paused stream has no event for arriving data.
    const { push } = stream;
    stream.push = (data: Buffer | null): boolean => {
      if (data === null) return push.call(stream, null);
      if (this.#isDestroyed) return false;
      const wantsMore = push.call(stream, data);
      this.window?.arrived(data.length);
      if (stream.readableLength > SERVER_WINDOW_BYTES) this.#charge();
      return wantsMore;
    };
  }

  /** Until a connection has had such a call, it has HTTP/2's default window of 64 KiB. */
  admit(owner: MemoryOwner = this.#owner): void {
    const { session } = this.#stream;
    this.#owner = owner;
    this.window = session && windowOf(session, SERVER_WINDOW_BYTES);
  }

  destroy(): void {
    this.#isDestroyed = true;
    // Otherwise a throttled client would send it all again at once, and lose its next call, too.
    this.window?.limitTo(SERVER_WINDOW_BYTES);
    this.#endCall();
    while (this.#stream.read() !== null);
    this.#pool?.release(this);
  }

  #charge(): void {
    const pool = this.#pool;
    if (pool === undefined) return;
    const update = (): void => {
      const bytes = this.#stream.readableLength - SERVER_WINDOW_BYTES;
      if (bytes > 0 && !this.#stream.destroyed) pool.reserve(this, this.#owner, bytes);
      else pool.release(this);
    };
    // Unlike `on`, this does not make the stream flow.
    if (!this.#isCharged) this.#stream.prependListener('data', update).once('close', update);
    this.#isCharged = true;
    update();
    while (pool.freeBytes < 0) pool.evictionOrder().next().value!.destroy();
  }
}

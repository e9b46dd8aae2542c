import type { TopicPartition } from '../../base/model/ids.ts';
import { type Method, openStream, type TypedStream } from '../../base/rpc/method.ts';
import { type Channel, RpcCode, type RpcStatus } from '../../base/rpc/transport.ts';
import { errorOfStatus, type VarveError } from '../errors.ts';
import { SilenceWatch } from './silence.ts';

/** A broker that is silent for longer may hang, so the client asks whether it is fenced. */
export const SUSPECT_MS: number = 1_000;

/** What a new stream gets from its `BrokerStreams`. */
export interface StreamLink {
  readonly nodeId: number;
  readonly channel: Channel;
  /** For errors: `stream to broker 1 at 127.0.0.1:9095`. */
  readonly name: string;
  /** Call it when the stream has a `limitMs` again. */
  watch(): void;
  onClosed(error: VarveError, status: RpcStatus): void;
}

/** One stream to a broker. A subclass has the messages, and says what the broker owes. */
export abstract class BrokerStream<Request = unknown, Response = unknown> {
  readonly nodeId: number;
  readonly wire: TypedStream<Request>;
  /** A message has come, so the broker can be reached. */
  hasSpoken = false;
  isClosed = false;
  /** How long the broker may be silent before the stream is ended; undefined if it owes nothing. */
  abstract readonly limitMs: number | undefined;
  /** The interval of the `FenceWatch`. Without one, the owner calls `BrokerStreams.tick`. */
  readonly watchMs: number | undefined = undefined;
  protected readonly link: StreamLink;
  protected readonly silence: SilenceWatch = new SilenceWatch();
  protected readonly timeoutCode: RpcCode = RpcCode.UNAVAILABLE;

  constructor(link: StreamLink, method: Method<Request, Response>) {
    this.nodeId = link.nodeId;
    this.link = link;
    this.wire = openStream(link.channel, method, {
      onMessage: (response) => {
        if (this.isClosed) return;
        this.onMessage(response);
        this.hasSpoken = true;
      },
      onDrain: () => this.onDrain?.(),
      // The close follows, and its status may tell of a refusal.
      onEnd() {},
      onClose: (status) => this.#close(status, false),
    });
  }

  /** Resets `silence`, if the message shows that the broker does its work. */
  abstract onMessage(response: Response): void;
  onDrain?(): void;
  /** Called once and last. */
  protected onClose?(error: VarveError, isAbandoned: boolean): void;
  /** If one of these has another leader, the stream to a fenced broker is given up. */
  awaitedPartitions?(): readonly TopicPartition[];

  /** Whether to ask if the broker is fenced. */
  isSuspect(_nowMs: number): boolean {
    return this.silence.exceeds(SUSPECT_MS);
  }

  /** Counts a tick of silence, and ends the stream at its limit. False if it needs no watch now. */
  checkSilence(intervalMs: number, nowMs: number): boolean {
    const { limitMs, silence } = this;
    if (limitMs === undefined) return false;
    silence.tick(intervalMs, nowMs, Number.isFinite(limitMs) ? limitMs : SUSPECT_MS);
    if (silence.exceeds(limitMs)) this.abandon(`no answer within ${limitMs} ms`, this.timeoutCode);
    return !this.isClosed;
  }

  /** Ends the stream at once, as if it had broken. */
  abandon(message: string, code: RpcCode = RpcCode.UNAVAILABLE): void {
    this.#close({ code, message }, true);
    this.wire.fail({ code, message });
  }

  #close(status: RpcStatus, isAbandoned: boolean): void {
    if (this.isClosed) return;
    this.isClosed = true;
    const error = errorOfStatus(status, this.link.name);
    this.onClose?.(error, isAbandoned);
    this.link.onClosed(error, status);
  }
}

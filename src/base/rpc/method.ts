import { CorruptError } from '../codec/reader.ts';
import type { TimeSlices } from '../env/time-slices.ts';
import { ApiError, Errors } from '../model/errors.ts';
import { rpcStatusOf } from './error-message.ts';
import {
  type CallContext,
  type CallOptions,
  type Channel,
  type MessageStream,
  type OnRefused,
  type Routing,
  RpcCode,
  RpcError,
  type RpcStatus,
  type ServerHandlers,
  type StreamEvents,
} from './transport.ts';

/** Turns a message into bytes and back. `decode` throws `CorruptError`. */
export interface MessageCodec<T> {
  encode(message: T): Uint8Array;
  decode(bytes: Uint8Array): T;
  /** Like `encode`, but in pieces, so that large parts of the message are not copied. */
  encodePieces?(message: T): Uint8Array[];
}

/** A method of a service: its path and how its messages are written. */
export interface Method<Request, Response> {
  /** `/package.Service/Method`. */
  readonly path: string;
  readonly request: MessageCodec<Request>;
  readonly response: MessageCodec<Response>;
}

/** What a server needs of a method. */
export interface ServedMethod<Request, Response>
  extends Omit<Method<Request, Response>, 'response'> {
  readonly response: Pick<MessageCodec<Response>, 'encode'>;
}

/** What a client needs of a method. */
interface CalledMethod<Request, Response> extends Pick<Method<Request, Response>, 'path'> {
  readonly request: Omit<MessageCodec<Request>, 'decode'>;
  readonly response: Pick<MessageCodec<Response>, 'decode'>;
}

/** `StreamEvents` with decoded messages. */
export interface TypedStreamEvents<In> extends Omit<StreamEvents, 'onMessage'> {
  onMessage(message: In): void;
}

/** `MessageStream` that encodes what it sends. */
export interface TypedStream<Out> extends Omit<MessageStream, 'send' | 'sendPieces'> {
  send(message: Out): boolean;
  /**
   * Like `send`, for a message whose parts must not change until `sent`
   * (`MessageStream.sendPieces`).
   */
  sendShared(message: Out, sent: () => void): boolean;
}

/** Calls a unary method. Fails with `RpcError`. */
export async function call<Request, Response>(
  channel: Pick<Channel, 'unary'>,
  method: Method<Request, Response>,
  request: Request,
  options: CallOptions,
): Promise<Response> {
  const bytes = await channel.unary(method.path, method.request.encode(request), options);
  return decodeOr(method.response, bytes, (error) => {
    throw new RpcError(malformedResponse(error));
  });
}

/**
 * Opens a bidirectional stream of a method. A response that cannot be decoded ends the stream with
 * INTERNAL.
 */
export function openStream<Request, Response>(
  channel: Channel,
  method: CalledMethod<Request, Response>,
  events: TypedStreamEvents<Response>,
  routing?: Routing,
): TypedStream<Request> {
  const decoding = decodingEvents(method.response, events, (error) =>
    // No event comes before `stream` has returned.
    stream.fail(malformedResponse(error)),
  );
  const stream = channel.stream(method.path, decoding, routing);
  return new EncodingStream(stream, method.request);
}

/** Called with the response to each call. */
type OnResponse = (path: string, response: object, peer: string) => void;

/**
 * The handlers of a server, collected method by method. A request that cannot be decoded gets the
 * response INVALID_REQUEST; on a stream, that ends the stream.
 */
export class HandlerTable implements ServerHandlers {
  readonly unary: Map<string, (request: Uint8Array, context: CallContext) => Promise<Uint8Array>> =
    new Map();
  readonly streams: Map<string, (stream: MessageStream, context: CallContext) => StreamEvents> =
    new Map();
  admit: ServerHandlers['admit'];
  readonly #onRefused: OnRefused;
  readonly #onResponse: OnResponse;
  readonly #slices: Pick<TimeSlices, 'run'>;

  /**
   * @param onRefused called for requests that cannot be decoded
   * @param slices spreads calls that come at once over several turns of the event loop
   */
  constructor(
    onRefused: OnRefused = () => {},
    onResponse: OnResponse = () => {},
    slices: Pick<TimeSlices, 'run'> = { run: async (task) => task() },
  ) {
    this.#onResponse = onResponse;
    this.#onRefused = onRefused;
    this.#slices = slices;
  }

  onCall<Request, Response>(
    method: Method<Request, Response>,
    handler: (request: Request, context: CallContext) => Promise<Response>,
  ): void {
    this.unary.set(method.path, (bytes, context) => this.respond(method, bytes, context, handler));
  }

  /** Decodes a request, runs `handler` with it, and encodes the response. */
  async respond<Request, Response>(
    method: ServedMethod<Request, Response>,
    bytes: Uint8Array,
    context: CallContext,
    handler: (request: Request, context: CallContext) => Promise<Response>,
  ): Promise<Uint8Array> {
    const request = decodeOr(method.request, bytes, (error) => {
      throw this.#refuse(error, context);
    });
    const response = await this.#slices.run(() => handler(request, context));
    this.#onResponse(method.path, response as object, context.peer);
    return await this.#slices.run(() => method.response.encode(response));
  }

  onStream<Request, Response>(
    method: Method<Request, Response>,
    handler: (stream: TypedStream<Response>, context: CallContext) => TypedStreamEvents<Request>,
  ): void {
    this.streams.set(method.path, (stream, context) =>
      decodingEvents(
        method.request,
        handler(new EncodingStream(stream, method.response), context),
        (error) => stream.fail(rpcStatusOf(this.#refuse(error, context))),
      ),
    );
  }

  #refuse(error: CorruptError, { peer }: CallContext): ApiError {
    this.#onRefused('malformed request', peer, error.message);
    return malformedRequest(error);
  }
}

export const malformedRequest = (error: CorruptError): ApiError =>
  new ApiError(Errors.INVALID_REQUEST, `malformed request: ${error.message}`, { cause: error });

const malformedResponse = (error: CorruptError): RpcStatus => ({
  code: RpcCode.INTERNAL,
  message: `malformed answer: ${error.message}`,
});

/**
 * Decodes a message. Malformed bytes go to `refuse`; any other exception is a bug and is thrown on.
 */
function decodeOr<T, Refused>(
  codec: Pick<MessageCodec<T>, 'decode'>,
  bytes: Uint8Array,
  refuse: (error: CorruptError) => Refused,
): T | Refused {
  try {
    return codec.decode(bytes);
  } catch (error) {
    if (error instanceof CorruptError) return refuse(error);
    throw error;
  }
}

class EncodingStream<Out> implements TypedStream<Out> {
  readonly #stream: MessageStream;
  readonly #codec: Omit<MessageCodec<Out>, 'decode'>;

  constructor(stream: MessageStream, codec: Omit<MessageCodec<Out>, 'decode'>) {
    this.#stream = stream;
    this.#codec = codec;
  }

  send(message: Out): boolean {
    return this.#stream.send(this.#codec.encode(message));
  }

  sendShared(message: Out, sent: () => void): boolean {
    const pieces = this.#codec.encodePieces?.(message) ?? [this.#codec.encode(message)];
    return this.#stream.sendPieces(pieces, sent);
  }

  pause(): void {
    this.#stream.pause();
  }

  resume(): void {
    this.#stream.resume();
  }

  end(): void {
    this.#stream.end();
  }

  fail(status: RpcStatus): void {
    this.#stream.fail(status);
  }
}

function decodingEvents<In>(
  codec: Pick<MessageCodec<In>, 'decode'>,
  events: TypedStreamEvents<In>,
  refuse: (error: CorruptError) => void,
): StreamEvents {
  return {
    onMessage: (bytes) => {
      const message = decodeOr(codec, bytes, (error) => {
        refuse(error);
        return undefined;
      });
      if (message !== undefined) events.onMessage(message);
    },
    onDrain: () => events.onDrain(),
    onEnd: () => events.onEnd(),
    onClose: (status) => events.onClose(status),
  };
}

import { ApiError, Errors } from '../../model/errors.ts';
import { CALLER_GONE } from '../error-message.ts';
import { closingWith, PEER_IS_GONE } from '../stream-owner.ts';
import {
  type CallContext,
  type Channel,
  type MessageStream,
  type Routing,
  RpcCode,
  type RpcStatus,
  type ServerHandlers,
  type StreamEvents,
} from '../transport.ts';
import { Carrier, type CarrierDeps } from './carrier.ts';
import { asOutage, encodeFrame, type Frame, FrameKind } from './frames.ts';

/** The most streams on one carrier. The memory budget of its client ends them long before this. */
const MAX_STREAMS = 1_000_000;

/**
 * Opens many streams inside one, as a gRPC stream takes 15 KB at each end. They share its flow
 * control, so their protocols must bound what each side sends unasked.
 */
export class Multiplexer {
  readonly #channel: Pick<Channel, 'stream'>;
  readonly #path: string;
  readonly #deps: CarrierDeps;
  #carrier: Carrier | undefined;
  #lastId = 0;

  /** @param path where the peer serves `demultiplex` */
  constructor(channel: Pick<Channel, 'stream'>, path: string, deps: CarrierDeps) {
    this.#channel = channel;
    this.#path = path;
    this.#deps = deps;
  }

  stream(path: string, events: StreamEvents, { onBehalfOf = '' }: Routing = {}): MessageStream {
    this.#carrier ??= this.#open();
    const id = ++this.#lastId;
    const stream = this.#carrier.add(id);
    stream.owner.attach(events);
    this.#carrier.wire.send(encodeFrame({ id, kind: FrameKind.open, path, onBehalfOf }));
    return stream;
  }

  #open(): Carrier {
    const forget = (): void => {
      if (this.#carrier === carrier) this.#carrier = undefined;
    };
    const carrier = new Carrier('client', this.#deps, {
      onEmpty: () => {
        forget();
        carrier.wire.fail({ code: RpcCode.CANCELLED, message: 'it carries no stream' });
      },
    });
    const events = closingWith(carrier, (status) => {
      forget();
      return asOutage(status);
    });
    carrier.wire = this.#channel.stream(this.#path, events);
    return carrier;
  }
}

/** Serves a carrier. Its streams get its admission, and their own caller. */
export function demultiplex(
  wire: MessageStream,
  context: CallContext,
  handlers: ServerHandlers['streams'],
  deps: CarrierDeps,
): StreamEvents {
  const onOpen = ({ id, path, onBehalfOf }: Frame): void => {
    const stream = carrier.add(id);
    const gone = new AbortController();
    const noteLoss = (status: RpcStatus): RpcStatus => {
      if (status === PEER_IS_GONE) gone.abort(CALLER_GONE);
      return status;
    };
    try {
      const handler = handlers.get(path);
      if (handler === undefined)
        throw new ApiError(Errors.UNSUPPORTED_VERSION, `the node does not know the method ${path}`);
      if (carrier.size > MAX_STREAMS) throw new ApiError(Errors.BROKER_OVERLOADED);
      const events = handler(stream, { ...context, onBehalfOf, signal: gone.signal });
      stream.owner.attach(closingWith(events, noteLoss));
    } catch (error) {
      stream.threw(error);
    }
  };
  const carrier = new Carrier('server', deps, { onOpen });
  carrier.wire = wire;
  return closingWith(carrier, () => PEER_IS_GONE);
}

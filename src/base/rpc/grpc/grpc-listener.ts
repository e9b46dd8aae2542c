import { isIPv4, type Socket } from 'node:net';
import type {
  Metadata,
  Responder,
  Server,
  ServerCredentials,
  ServerInterceptingCall,
  ServerInterceptingCallInterface,
  ServerInterceptor,
  ServerListener,
} from '@grpc/grpc-js';
import type { Timer, Timers } from '../../env/ports.ts';
import { Errors, type ProtocolError } from '../../model/errors.ts';
import { memoryOwnerOf } from '../../model/memory-pool.ts';
import { Slots } from '../../model/slots.ts';
import { formatAddress, parseAddress } from '../address.ts';
import { admit } from '../admit.ts';
import { isOutcome, refusalOf, rpcStatusOf, rpcStatusOfError } from '../error-message.ts';
import { FROZEN_MS } from '../frozen-sockets.ts';
import { Arrival } from '../memory/arrival.ts';
import type { RequestMemory } from '../memory/request-memory.ts';
import { CallDemultiplexer } from '../multiplex/call-demultiplexer.ts';
import { streamPathOf } from '../multiplex/frequent-calls.ts';
import { toBuffer, toBytes } from '../plain-bytes.ts';
import { awaitFirstBytes } from '../tls/first-byte.ts';
import { followRenewals } from '../tls/renewals.ts';
import type {
  Admitted,
  CallContext,
  CallLimits,
  Listener,
  ListenOptions,
  RpcStatus,
  ServerHandlers,
  TlsOptions,
} from '../transport.ts';
import { ConnectionGuard } from './connection-guard.ts';
import { credentialsOf, routingIn, takeAuthorization } from './grpc-headers.ts';
import { dropCall, replaceDecoder, setUpSessions, streamOf } from './grpc-internals.ts';
import { grpcLibrary } from './grpc-library.ts';
import { GrpcServerCall, peerName, type UnaryHandler } from './grpc-server-call.ts';
import { GrpcServerStream, type StreamHandler } from './grpc-server-stream.ts';
import { addStandardServices, isHealth, type StandardServices } from './grpc-standard-services.ts';
import { toGrpcStatus } from './grpc-status.ts';
import { MessageIntake } from './message-intake.ts';
import { MIN_WINDOW_BYTES } from './receive-window.ts';
import { UnreadRequests } from './unread-requests.ts';
import { SendQueue, STALL_TICKS, UnsentMessages } from './unsent-messages.ts';
import { WindowShares } from './window-shares.ts';

/**
 * Memory that one connection may make Node's HTTP/2 hold, in MiB, with what has arrived and is not
 * read. Beyond it, streams are refused or reset.
 */
const MAX_SESSION_MIB = 256;
/** How often an arriving message is checked within `messageTimeoutMs`. */
const TICKS = 4;
/** The charge for a response of health or reflection, which is not encoded yet. None is larger. */
const STANDARD_RESPONSE_BYTES = 64 * 1024;
/** Time for the status of aborted streams to reach the clients before the connections close. */
const ABORT_GRACE_MS = 200;

type EndCall = (error: ProtocolError, detail: string) => void;
type ConnectionInjector = ReturnType<Server['createConnectionInjector']>;

/** What a unary call shares with those of health and reflection. */
interface CallParts {
  readonly intake: MessageIntake;
  readonly sendQueue: SendQueue;
  /** Checks the caller. A call that is refused or over meanwhile does not go on. */
  open(headers: Metadata, onAdmitted: (admission: Admitted) => void): void;
  close(): void;
}

export interface GrpcListenerEnv {
  readonly timers: Timers;
  readonly reportUnexpected: (error: unknown) => void;
}

/** The server's half of `GrpcTransport`. */
export async function openGrpcListener(
  address: string,
  service: ServerHandlers,
  options: ListenOptions,
  env: GrpcListenerEnv,
): Promise<Listener> {
  const { host } = parseAddress(address);
  const credentials = serverCredentials(options.tls);
  grpcLibrary().checkTimers?.();
  const listener = new GrpcListener(service, options, env);
  await listener.bind(host, address, credentials);
  return listener;
}

class GrpcListener implements Listener {
  readonly #timers: Timers;
  readonly #reportUnexpected: (error: unknown) => void;
  readonly #options: ListenOptions;
  readonly #service: ServerHandlers;
  readonly #server: Server;
  readonly #calls: CallDemultiplexer;
  readonly #guard: ConnectionGuard;
  readonly #standard: StandardServices;
  readonly #open = new Slots<{ fail(status: RpcStatus): void }>();
  readonly #standardCalls = new Set<ServerInterceptingCallInterface>();
  /** The intakes of open calls, each with the function that ends its call. */
  readonly #intakes = new Slots<{ readonly intake: MessageIntake; readonly end: EndCall }>();
  readonly #unsent = new Map<CallLimits, UnsentMessages>();
  readonly #windows = new Map<RequestMemory, WindowShares>();
  readonly #stops: (() => void)[];
  #address = '';
  #closing: Promise<void> | undefined;

  constructor(service: ServerHandlers, options: ListenOptions, env: GrpcListenerEnv) {
    this.#timers = env.timers;
    this.#reportUnexpected = env.reportUnexpected;
    this.#options = options;
    this.#service = service;
    this.#calls = new CallDemultiplexer(service, env.timers, options);
    const { Server, ServerCredentials } = grpcLibrary();
    this.#server = new Server({
      'grpc.max_receive_message_length': options.maxMessageBytes,
      'grpc.max_send_message_length': -1,
      'grpc.max_concurrent_streams': options.maxStreamsPerConnection,
      'grpc.keepalive_time_ms': 30_000,
      'grpc.keepalive_timeout_ms': 10_000,
      'grpc.max_connection_idle_ms': options.connectionIdleMs,
      'grpc.enable_channelz': 0,
      'grpc-node.max_session_memory': MAX_SESSION_MIB,
      interceptors: [this.#interceptor(service)],
    });
    this.#guard = new ConnectionGuard(options, env.timers);
    let plain: ConnectionInjector | undefined;
    const onPlain = (socket: Socket): void => {
      plain ??= this.#server.createConnectionInjector(ServerCredentials.createInsecure());
      plain.injectConnection(socket);
    };
    setUpSessions(this.#server, options, (server) => {
      if (server.setSecureContext)
        awaitFirstBytes(server, { ...options, onPlain, protocol: 'grpc' }, env.timers);
      this.#guard.watch(server);
      server.prependListener('stream', takeAuthorization);
      if (options.tls && server.setSecureContext)
        followRenewals(server as Required<typeof server>, options.tls);
    });
    this.#stops = [this.#every(options.messageTimeoutMs / TICKS, () => this.#endLateMessages())];
    this.#register(service);
    const names = () => [...service.unary.keys(), ...service.streams.keys()].map(serviceOf);
    this.#standard = addStandardServices(this.#server, names, options.reflection ?? false);
  }

  get address(): string {
    return this.#address;
  }

  get connectionCount(): number {
    return this.#guard.connectionCount;
  }

  bind(host: string, address: string, credentials: ServerCredentials): Promise<void> {
    return new Promise((resolve, reject) => {
      // For any other target grpc-js sets up a DNS resolver, which reads files and takes memory.
      const target = isIPv4(host) ? `ipv4:${address}` : address;
      this.#server.bindAsync(target, credentials, (error, port) => {
        if (error === null) {
          this.#address = formatAddress({ host, port });
          resolve();
        } else {
          // grpc-js puts the system's message in brackets after its own.
          const reason = /\[listen (.*)\]$/.exec(error.message)?.[1] ?? error.message;
          reject(new Error(`cannot listen on ${address}: ${reason}`, { cause: error }));
        }
      });
    });
  }

  setServing(serving: boolean): void {
    this.#standard.setServing(serving);
  }

  close(graceMs: number): Promise<void> {
    this.#closing ??= this.#close(graceMs);
    return this.#closing;
  }

  async #close(graceMs: number): Promise<void> {
    this.setServing(false);
    for (const stop of this.#stops) stop();
    this.#calls.stop();
    const stopping = rpcStatusOfError(Errors.BROKER_STOPPING);
    // Health watchers have been notified, and `close` does not wait for them.
    for (const call of this.#standardCalls) call.sendStatus(toGrpcStatus(stopping));
    // Refuses new connections and calls, and calls back when the open ones have ended.
    const ended = Promise.withResolvers<true>();
    this.#server.tryShutdown(() => ended.resolve(true));
    const endsWithin = (ms: number): Promise<boolean> => {
      const late = Promise.withResolvers<false>();
      const timer = this.#timers.after(ms, () => late.resolve(false));
      return Promise.race([ended.promise, late.promise]).finally(() => timer.cancel());
    };
    // Once all calls are answered, only clients that read nothing keep their connections.
    for (let leftMs = graceMs, isAnswered = false; leftMs > 0 && !isAnswered; leftMs -= FROZEN_MS) {
      isAnswered = this.#open.size === 0;
      if (await endsWithin(Math.min(leftMs, FROZEN_MS))) return;
    }
    for (const call of this.#open) call.fail(stopping);
    if (await endsWithin(ABORT_GRACE_MS)) return;
    this.#server.forceShutdown();
    this.#guard.destroyAll();
  }

  /** Takes over streams before grpc-js puts a Node stream on top of them. */
  #interceptor(service: ServerHandlers): ServerInterceptor {
    return ({ path }, call) => {
      const limits = this.#options.limitsOf?.(path) ?? this.#options;
      const peer = peerName(call.getPeer());
      if (!service.streams.has(path) && !this.#calls.serves(path)) {
        const [parts, unary] = [this.#partsOf(call, peer, path, limits), service.unary.get(path)];
        return unary ? this.#unaryCall(call, peer, parts, unary) : this.#standardCall(call, parts);
      }
      const end = (error: ProtocolError, detail: string): void =>
        stream.fail(rpcStatusOfError(error, detail));
      const { intake, unread } = this.#makeIntake(call, limits, end);
      let [slot, intakeSlot] = [-1, -1];
      const stream = new GrpcServerStream(this.#timers, call, intake, this.#unsentOf(limits), {
        reportUnexpected: this.#reportUnexpected,
        onClosed: () => {
          this.#open.remove(slot);
          this.#intakes.remove(intakeSlot);
        },
      });
      const roundTripMs = (): number => unread.window?.roundTripMs() ?? 0;
      const handler: StreamHandler = (wire, context, headers) =>
        service.streams.get(path)?.(wire, { ...context, roundTripMs }) ??
        this.#calls.serve(path, wire, context, {
          credentials: credentialsOf(streamOf(call), headers, peer),
          reportUnexpected: this.#reportUnexpected,
        });
      const listener = stream.listen(handler, (headers, open) => {
        // Not earlier: if a call is cancelled before this point, grpc-js never reports its end.
        slot = this.#open.add(stream);
        intakeSlot = this.#intakes.add({ intake, end });
        intake.open(service.streams.has(path) ? limits.streams?.(path) : undefined);
        this.#admit(call, peer, headers, unread, open, (status) => stream.fail(status));
      });
      return intercept(call, { start: (next) => next(listener) });
    };
  }

  #admit(
    call: ServerInterceptingCallInterface,
    peer: string,
    headers: Metadata,
    unread: UnreadRequests,
    onAdmitted: (admission: Admitted) => void,
    refuse: (status: RpcStatus) => void,
  ): void {
    const credentials = () => credentialsOf(streamOf(call), headers, peer);
    const begin = (admission: Admitted): void => {
      unread.admit(admission && memoryOwnerOf(admission));
      onAdmitted(admission);
    };
    admit(this.#service, credentials, begin, (error) => {
      if (!isOutcome(error)) this.#reportUnexpected(error);
      refuse(rpcStatusOf(error));
    });
  }

  /**
   * Replaces grpc-js's decoder in a call with an intake. `end` ends the call when the intake
   * refuses something.
   */
  #makeIntake(
    call: ServerInterceptingCallInterface,
    limits: CallLimits,
    end: EndCall,
  ): { readonly intake: MessageIntake; readonly unread: UnreadRequests } {
    const intake = new MessageIntake(limits, (error, detail, limit = limitOf(error)) => {
      this.#options.onRefused(limit, peerName(call.getPeer()));
      end(error, detail);
    });
    const { memory } = limits;
    const shares = this.#windows.get(memory) ?? new WindowShares(memory, this.#timers);
    this.#windows.set(memory, shares);
    const unread = new UnreadRequests(streamOf(call), shares, memory, () =>
      intake.refuse(Errors.BROKER_OVERLOADED, 'unread requests take all the memory that they may'),
    );
    const arrival = new Arrival(memory, unread);
    intake.isStalled = () => unread.isStalled;
    streamOf(call).once('close', () => {
      arrival.end();
      // Node's map of streams keeps a closed one until a full collection. It must not keep its call.
      streamOf(call).removeAllListeners().on('error', ignore);
      unread.detach();
    });
    const write = (data: Buffer): Buffer[] => {
      const messages = intake.write(data);
      const { missingBytes } = intake;
      if (messages.length > 0) arrival.end();
      // The rest of a smaller one is on its way already. A stranger must not get into the line.
      if (missingBytes > MIN_WINDOW_BYTES && unread.window !== undefined) arrival.ask(missingBytes);
      if (unread.isStalled) intake.spare(MIN_WINDOW_BYTES);
      return messages;
    };
    replaceDecoder(call, { write });
    return { intake, unread };
  }

  #unsentOf(limits: CallLimits): UnsentMessages {
    const known = this.#unsent.get(limits);
    if (known !== undefined) return known;
    const unsent = new UnsentMessages(limits);
    this.#unsent.set(limits, unsent);
    if (this.#closing === undefined)
      this.#stops.push(this.#every(limits.stalledReaderMs / STALL_TICKS, () => unsent.tick()));
    return unsent;
  }

  /** Repeats `work` every `ms` milliseconds, until the returned function is called. */
  #every(ms: number, work: () => void): () => void {
    const again = (): Timer =>
      this.#timers.after(ms, () => {
        timer = again();
        work();
      });
    let timer = again();
    return () => timer.cancel();
  }

  #endLateMessages(): void {
    for (const { intake, end } of this.#intakes) {
      if (intake.tick() <= TICKS) continue;
      const detail = `a message did not arrive within ${this.#options.messageTimeoutMs} ms (grpc.message.timeout.ms)`;
      intake.close();
      this.#options.onRefused('grpc.message.timeout.ms', '');
      end(Errors.REQUEST_TIMED_OUT, detail);
    }
  }

  #unaryCall(
    call: ServerInterceptingCallInterface,
    peer: string,
    { intake, sendQueue, open, close }: CallParts,
    handler: UnaryHandler,
  ): ServerInterceptingCall {
    // Its request stays charged until it is answered.
    intake.isAwaited = intake.isKept = true;
    let slot = -1;
    const served = new GrpcServerCall(call, sendQueue, {
      reportUnexpected: this.#reportUnexpected,
      onClosed: () => this.#open.remove(slot),
    });
    let context: CallContext;
    const listener: ServerListener = {
      onReceiveMetadata: (headers) =>
        open(headers, (admission) => {
          const { onBehalfOf, nodeId } = routingIn(headers);
          const lowerReserve = (bytes: number): number => intake.lowerReserve(bytes);
          const whenLeft = (left: () => void): void => sendQueue.whenLeft(left);
          const { signal } = served;
          context = { peer, signal, onBehalfOf, nodeId, admission, lowerReserve, whenLeft };
          call.startRead();
        }),
      onReceiveMessage: (message) => served.onMessage(message),
      onReceiveHalfClose: () => {
        intake.isAwaited = false;
        slot = this.#open.add(served);
        void served.run(handler, context);
      },
      onCancel: () => {
        close();
        served.cancel();
      },
    };
    return intercept(call, { start: (next) => next(listener) });
  }

  /** A call of health or reflection. Their streams end only with the client or the listener. */
  #standardCall(
    call: ServerInterceptingCallInterface,
    { intake, sendQueue, open, close }: CallParts,
  ): ServerInterceptingCall {
    const listener: ServerListener = {
      onReceiveMetadata: (headers, pass) => {
        this.#standardCalls.add(call);
        open(headers, () => pass(headers));
      },
      onReceiveMessage: (message, pass) => {
        intake.taken();
        pass(message);
      },
      onCancel: () => {
        this.#standardCalls.delete(call);
        close();
      },
    };
    return chargedCall(call, sendQueue, { start: (next) => next(listener) });
  }

  #partsOf(
    call: ServerInterceptingCallInterface,
    peer: string,
    path: string,
    limits: CallLimits,
  ): CallParts {
    let slot = -1;
    let isOver = false;
    const refuse = (status: RpcStatus): void =>
      call.sendStatus(toGrpcStatus(refusalOf(path, status)));
    const end = (error: ProtocolError, detail: string): void =>
      refuse(rpcStatusOfError(error, detail));
    const { intake, unread } = this.#makeIntake(call, limits, end);
    const destroy = (): void => {
      sendQueue.close();
      dropCall(call, this.#timers);
    };
    // The send queue ends a call only if its client does not read, and then no status would reach
    // it.
    const sendQueue = new SendQueue({ peer, fail: destroy, destroy }, this.#unsentOf(limits));
    return {
      intake,
      sendQueue,
      open: (headers, onAdmitted) => {
        // Not earlier, for the same reason as in `#interceptor`.
        slot = this.#intakes.add({ intake, end });
        intake.open();
        const begin = (admission: Admitted): void => {
          if (admission !== undefined) sendQueue.ownerOf = () => memoryOwnerOf(admission);
          if (!isOver) onAdmitted(admission);
        };
        if (isHealth(path)) begin(undefined);
        else this.#admit(call, peer, headers, unread, begin, refuse);
      },
      close: () => {
        isOver = true;
        this.#intakes.remove(slot);
        intake.close();
        sendQueue.close();
      },
    };
  }

  /** Not `addService`, which keeps a function of its own for each method. */
  #register({ unary, streams }: ServerHandlers): void {
    const server = this.#server;
    // The interceptor takes these calls over, so grpc-js never calls their handler.
    const unused = (): void => {};
    for (const path of unary.keys()) server.register(path, unused, toBuffer, toBytes, 'unary');
    const ofCalls = [...unary.keys()].map(streamPathOf).filter((path) => this.#calls.serves(path));
    for (const path of [...streams.keys(), ...ofCalls])
      server.register(path, unused, toBuffer, toBytes, 'bidi');
  }
}

function intercept(
  call: ServerInterceptingCallInterface,
  responder: Responder,
): ServerInterceptingCall {
  const library = grpcLibrary();
  return new library.ServerInterceptingCall(call, responder);
}

/** A call of health or reflection. Its responses are charged until they have left. */
function chargedCall(
  call: ServerInterceptingCallInterface,
  sendQueue: SendQueue,
  responder: Responder,
): ServerInterceptingCall {
  const charged = intercept(call, responder);
  const send = charged.sendMessage.bind(charged);
  charged.sendMessage = (message: unknown, callback: () => void): void =>
    sendQueue.send(STANDARD_RESPONSE_BYTES, (left) => send(message, both(left, callback)));
  return charged;
}

/** A closure beside the message would keep it in memory, although grpc-js has copied it. */
const both = (first: () => void, second: () => void) => (): void => {
  first();
  second();
};

const ignore = (): void => {};

/** `varve.v1.LogService` of `/varve.v1.LogService/Produce`. */
const serviceOf = (path: string): string => path.split('/')[1]!;
const limitOf = (error: ProtocolError): string =>
  error === Errors.REQUEST_TOO_LARGE ? 'grpc.message.max.bytes' : 'queued.max.request.bytes';

function serverCredentials(tls: TlsOptions | undefined): ServerCredentials {
  const { ServerCredentials } = grpcLibrary();
  if (tls === undefined) return ServerCredentials.createInsecure();
  const { ca, cert, key } = tls;
  if (cert === undefined || key === undefined) {
    throw new Error('a TLS listener needs a certificate and its private key');
  }
  return ServerCredentials.createSsl(
    ca === undefined ? null : toBuffer(ca),
    [{ cert_chain: toBuffer(cert), private_key: toBuffer(key) }],
    ca !== undefined,
  );
}

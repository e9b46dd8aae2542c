import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import { CorruptError } from '../../base/codec/reader.ts';
import { orAbort } from '../../base/env/abortable.ts';
import { SerialQueue } from '../../base/env/concurrency.ts';
import { PeriodicTask } from '../../base/env/periodic-task.ts';
import type { Clock, Timers } from '../../base/env/ports.ts';
import { TimeSlices } from '../../base/env/time-slices.ts';
import { ANONYMOUS } from '../../base/model/caller.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { isFromOwnMachine } from '../../base/model/hosts.ts';
import { memoryOwnerOf } from '../../base/model/memory-pool.ts';
import { isOutcome } from '../../base/rpc/error-message.ts';
import type { ReadRequest } from '../../base/rpc/generated/varve/records/v1/records.ts';
import { STALL_TICKS, UnsentMessages } from '../../base/rpc/grpc/unsent-messages.ts';
import { malformedRequest } from '../../base/rpc/method.ts';
import { toBytes } from '../../base/rpc/plain-bytes.ts';
import { unaryHeapBytes } from '../../base/rpc/protobuf/proto-codec.ts';
import type {
  Admission,
  CallContext,
  Credentials,
  ServerHandlers,
} from '../../base/rpc/transport.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import { connectErrorOf, UNAVAILABLE } from './connect-errors.ts';
import { CredentialsReader, type Proxies } from './credentials.ts';
import { endEvents, streamEvents } from './event-stream.ts';
import { Exchange, type HttpLimits } from './exchange.ts';
import { checkHost, checkOrigin } from './foreign-pages.ts';
import { jsonOfQuery, parseRequest } from './json-requests.ts';
import { type Formatted, formatResponse } from './json-responses.ts';
import { JSON_TYPE, PROTO_TYPE, type RequestHead, readHead } from './request-head.ts';

export interface HttpApiDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly limits: HttpLimits;
  readonly allowedHosts: readonly string[];
  readonly proxies: Proxies;
  readonly handlers: ServerHandlers['unary'];
  admit(call: Credentials): Admission | Promise<Admission>;
}

/** The memory that an open call takes beside its body. */
const CALL_BYTES = 16 * 1024;
const MIN_GZIP_BYTES = 4 * 1024;
/** Each chunk is a trip to the thread pool. */
const ZLIB_CHUNK_BYTES = 128 * 1024;

/** Translates HTTP requests into calls of the gRPC API's handlers. */
export class HttpApi {
  readonly #deps: HttpApiDeps;
  readonly #credentials: CredentialsReader;
  readonly #slices: TimeSlices;
  readonly #unsent: UnsentMessages;
  /** zlib gets one thread of the pool, which the disk needs too. */
  readonly #zlib = new SerialQueue();
  readonly #open = new Map<Socket, Set<Exchange>>();
  readonly #streams = new Set<Exchange>();
  readonly #stalls: PeriodicTask;
  #isStopping = false;

  constructor(deps: HttpApiDeps) {
    this.#deps = deps;
    this.#credentials = new CredentialsReader(deps.proxies);
    this.#slices = new TimeSlices(deps.clock, deps.timers);
    this.#unsent = new UnsentMessages(deps.limits);
    this.#stalls = new PeriodicTask(deps, {
      name: 'end stalled readers',
      intervalMs: deps.limits.stalledReaderMs / STALL_TICKS,
      run: () => this.#unsent.tick(),
    }).start();
  }

  /** Answers the request of `response`. It never rejects. */
  async serve(response: ServerResponse): Promise<void> {
    const exchange = this.#track(response);
    if (exchange === undefined) return;
    let head: RequestHead | undefined;
    try {
      checkOrigin(exchange.request.headers, this.#deps.allowedHosts);
      head = readHead(exchange.request);
      if (head.wantsEvents) this.#streams.add(exchange);
      if (head.timeoutMs !== undefined) exchange.setDeadline(head.timeoutMs);
      const context = await this.#admit(exchange, head);
      if (head.wantsEvents) await this.#streamEvents(exchange, head, context);
      else await this.#respond(exchange, head, context);
    } catch (err) {
      if (!isOutcome(err)) this.#deps.logger.error({ err }, 'an HTTP request failed');
      const error = connectErrorOf(err);
      const { status, headers, json } = error;
      if (exchange.hasBegun || (head?.wantsEvents && status === UNAVAILABLE))
        endEvents(exchange, error);
      else
        exchange.respond(
          status,
          { ...headers, 'content-type': JSON_TYPE },
          Buffer.from(`${json}\n`),
        );
    } finally {
      this.#streams.delete(exchange);
    }
  }

  /** Ends the streams, and each other connection after its response. */
  stop(): void {
    this.#isStopping = true;
    this.#stalls.stop();
    for (const open of this.#open.values()) for (const exchange of open) exchange.stop();
    for (const stream of this.#streams) stream.abort(new ApiError(Errors.BROKER_STOPPING));
  }

  get hasOpenCalls(): boolean {
    return [...this.#open.values()].some((open) => open.size > 0);
  }

  /** Undefined if the client has pipelined too many requests. */
  #track(response: ServerResponse): Exchange | undefined {
    const { limits, timers } = this.#deps;
    const { socket } = response.req;
    if (socket.destroyed) return undefined;
    const open = this.#open.get(socket) ?? this.#connected(socket);
    if (open.size > limits.maxStreamsPerConnection) {
      limits.onRefused('grpc.connection.max.streams', socket.remoteAddress ?? '');
      socket.destroy();
      return undefined;
    }
    const exchange = new Exchange(response, limits, timers, this.#unsent);
    open.add(exchange);
    response.once('close', () => {
      open.delete(exchange);
      exchange.close();
    });
    return exchange;
  }

  #connected(socket: Socket): Set<Exchange> {
    const open = new Set<Exchange>();
    this.#open.set(socket, open);
    // Node does not tell a pipelined response that is still queued.
    socket.once('close', () => {
      this.#open.delete(socket);
      for (const exchange of open) exchange.close();
    });
    return open;
  }

  async #admit(exchange: Exchange, { query }: RequestHead): Promise<CallContext> {
    const { request, signal } = exchange;
    if (this.#isStopping) {
      exchange.endKeepAlive();
      throw new ApiError(Errors.BROKER_STOPPING);
    }
    exchange.hold(request.rawHeaders.reduce((sum, { length }) => sum + length, CALL_BYTES));
    const credentials = this.#credentials.of(request);
    const admission = await orAbort(Promise.resolve(this.#deps.admit(credentials)), signal);
    // After DNS rebinding, a page's GET looks like curl's. But it cannot pass TLS or log in.
    const isOpen = !credentials.connection.isEncrypted && admission.principal === ANONYMOUS;
    if (query !== undefined && isOpen) checkHost(request.headers, this.#deps.allowedHosts);
    exchange.belongsTo(() => memoryOwnerOf(admission));
    const lowerReserve = (bytes: number): number => exchange.lowerReserve(bytes);
    const whenLeft = (left: () => void): void => exchange.whenLeft(left);
    return { peer: credentials.peer, signal, admission, lowerReserve, whenLeft };
  }

  async #respond(exchange: Exchange, head: RequestHead, context: CallContext): Promise<void> {
    const { call, isProto } = head;
    const body = isProto
      ? await this.#call(call.method.path, toBytes(await this.#body(exchange, head)), context)
      : (await this.#callInJson(head, await this.#parse(exchange, head), context)).line;
    const headers = { 'content-type': isProto ? PROTO_TYPE : JSON_TYPE };
    const packs = head.acceptsGzip && body.length >= MIN_GZIP_BYTES && isRemote(exchange.request);
    if (packs && exchange.tryHold(body.length)) {
      const options = { level: 1, chunkSize: ZLIB_CHUNK_BYTES };
      const packed = await this.#inZlib(exchange, () => promisify(gzip)(body, options));
      exchange.respond(200, { ...headers, 'content-encoding': 'gzip' }, packed);
    } else exchange.respond(200, headers, body);
  }

  async #streamEvents(exchange: Exchange, head: RequestHead, context: CallContext): Promise<void> {
    const unwatch = context.admission!.watch((reason) => exchange.abort(reason));
    try {
      const request = (await this.#parse(exchange, head)) as ReadRequest;
      await streamEvents(exchange, request, (next) => this.#callInJson(head, next, context));
    } finally {
      unwatch();
    }
  }

  async #callInJson<Response>(
    { call: { method, response: schema }, format }: RequestHead,
    request: object,
    context: CallContext,
  ): Promise<Formatted<Response>> {
    let formatted: Formatted<Response> | undefined;
    const encode = (response: object): Uint8Array => {
      formatted = {
        response: response as Response,
        line: formatResponse(schema, response, format),
      };
      return formatted.line;
    };
    const bytes = await this.#call(method.path, method.request.encode(request), {
      ...context,
      encode,
    });
    // The response of another node comes as protobuf.
    if (formatted === undefined)
      await this.#slices.run(() => encode(method.response.decode(bytes)));
    return formatted!;
  }

  #call(path: string, request: Uint8Array, context: CallContext): Promise<Uint8Array> {
    context.signal.throwIfAborted();
    return orAbort(this.#deps.handlers.get(path)!(request, context), context.signal);
  }

  async #parse(exchange: Exchange, head: RequestHead): Promise<object> {
    const { call, query, format } = head;
    const json = query ? jsonOfQuery(call.request, query) : await this.#body(exchange, head);
    // For the decoded texts, and for the request in protobuf.
    exchange.hold(2 * json.length);
    const steps = parseRequest(call.request, json, format);
    try {
      for (;;) {
        const step = await this.#slices.run(() => steps.next());
        if (step.done) return step.value;
        exchange.hold(step.value);
      }
    } catch (error) {
      if (!(error instanceof CorruptError)) throw error;
      exchange.noteRefusal('malformed request', error.message);
      throw malformedRequest(error);
    }
  }

  async #body(exchange: Exchange, { isGzipped }: RequestHead): Promise<Buffer> {
    let body = await exchange.body();
    if (isGzipped && body.length > 0) {
      body = await this.#inZlib(exchange, () => this.#unpack(exchange, body));
      exchange.hold(body.length);
    }
    exchange.reserve(unaryHeapBytes(body.length));
    return body;
  }

  async #unpack(exchange: Exchange, body: Buffer): Promise<Buffer> {
    const maxOutputLength = this.#deps.limits.maxMessageBytes;
    try {
      return await promisify(gunzip)(body, { maxOutputLength, chunkSize: ZLIB_CHUNK_BYTES });
    } catch (error) {
      const { code, message } = error as NodeJS.ErrnoException;
      if (code === 'ERR_BUFFER_TOO_LARGE') throw exchange.tooLarge();
      throw new ApiError(Errors.INVALID_REQUEST, `the body is not gzip: ${message}`);
    }
  }

  #inZlib({ signal }: Exchange, work: () => Promise<Buffer>): Promise<Buffer> {
    return this.#zlib.run(async () => {
      signal.throwIfAborted();
      return await work();
    });
  }
}

/** Only then does gzip pay. It costs as much as making the response. */
const isRemote = ({ socket, headers }: IncomingMessage): boolean =>
  headers['x-forwarded-for'] !== undefined || !isFromOwnMachine(socket);

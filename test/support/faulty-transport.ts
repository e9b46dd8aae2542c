import type { Timers } from '../../src/base/env/ports.ts';
import { Errors, type ProtocolError } from '../../src/base/model/errors.ts';
import { keyMethods } from '../../src/base/rpc/api/key-service.ts';
import { fetchMethod, produceMethod } from '../../src/base/rpc/api/log-service.ts';
import { rpcStatusOf, rpcStatusOfError, toErrorMessage } from '../../src/base/rpc/error-message.ts';
import type { AppendRequest } from '../../src/base/rpc/generated/varve/v1/key.ts';
import type {
  FetchedPartition,
  FetchRequest,
  ProduceRequest,
  ProduceResponse,
} from '../../src/base/rpc/generated/varve/v1/log.codec.ts';
import {
  type Channel,
  type ConnectOptions,
  type MessageStream,
  RpcError,
  type StreamEvents,
  type Transport,
} from '../../src/base/rpc/transport.ts';

/** What happens to a request to produce. */
export type ProduceAction =
  | 'answer'
  /** The stream ends: before the broker gets the request, or in place of its answer. */
  | 'drop before'
  | 'drop after'
  /** The request is lost, or its answer. */
  | 'ignore'
  | 'store and ignore'
  | { readonly delayMs: number }
  | { readonly error: ProtocolError }
  | { readonly storeThenError: ProtocolError };

/**
 * What happens to a request with appends. `drop after` ends the stream in place of the next answer.
 */
export type AppendAction =
  'answer' | 'drop before' | 'drop after' | 'ignore' | { readonly error: ProtocolError };

/** The two directions of a stream. A filter decides what passes. */
interface Ways {
  toBroker(message: Uint8Array): void;
  toClient(message: Uint8Array): void;
}

const BROKEN = rpcStatusOfError(Errors.NETWORK_EXCEPTION);

/** Stands between clients and real brokers. It records what clients ask, and injects faults. */
export class FaultyTransport implements Transport {
  readonly #inner: Transport;
  readonly #timers: Timers;
  /** The node of each open stream. */
  readonly #streams = new Map<MessageStream, number>();
  onProduce: (request: ProduceRequest) => ProduceAction = () => 'answer';
  onAppend: (request: AppendRequest) => AppendAction = () => 'answer';
  /** Returns the fields to change in what a broker sends to a reader. */
  onFetched: (fetched: FetchedPartition) => Partial<FetchedPartition> = () => ({});
  /** Called before each unary call. If it throws, the call fails with that error. */
  onCall: (method: string, nodeId: number) => void = () => {};
  /** Carries out each unary call. It may lose the answer, or keep `send` for later. */
  aroundCall: (method: string, send: () => Promise<Uint8Array>) => Promise<Uint8Array> = (
    _,
    send,
  ) => send();
  /** How long records are under way to a reader. */
  fetchLatencyMs = 0;
  /** The credit that a producer begins with, in place of the broker's. */
  produceCreditBytes: number | undefined;
  /** Brokers get no `partition_count`, which those of 0.5.0 do not know. */
  hidesPartitionCount = false;
  readonly produced: ProduceRequest[] = [];
  readonly fetches: FetchRequest[] = [];
  readonly calls: string[] = [];

  constructor(inner: Transport, timers: Timers) {
    this.#inner = inner;
    this.#timers = timers;
  }

  get openStreams(): number {
    return this.#streams.size;
  }

  /** Cuts the open streams to a node. */
  dropStreams(nodeId: number): void {
    for (const [stream, to] of [...this.#streams]) if (to === nodeId) stream.fail(BROKEN);
  }

  listen(): never {
    throw new Error('clients do not listen');
  }

  connect(address: string, options: ConnectOptions): Channel {
    const channel = this.#inner.connect(address, options);
    const nodeId = Number(/(\d+):/.exec(address)?.[1]);
    return {
      unary: async (path, request, callOptions) => {
        const method = path.split('/').at(-1)!;
        this.calls.push(method);
        try {
          this.onCall(method, nodeId);
        } catch (error) {
          throw new RpcError(rpcStatusOf(error));
        }
        return await this.aroundCall(method, () => channel.unary(path, request, callOptions));
      },
      stream: (path, events, routing) =>
        this.#open((own) => channel.stream(path, own, routing), nodeId, path, events),
      close: () => channel.close(),
    };
  }

  #open(
    open: (events: StreamEvents) => MessageStream,
    nodeId: number,
    path: string,
    events: StreamEvents,
  ): MessageStream {
    const stream: MessageStream = open({
      ...events,
      onMessage: (message) => filter.toClient(message),
      onClose: (status) => {
        this.#streams.delete(stream);
        events.onClose(status);
      },
    });
    this.#streams.set(stream, nodeId);
    let filter: Ways = {
      toBroker: (message) => stream.send(message),
      toClient: (message) => this.#streams.has(stream) && events.onMessage(message),
    };
    if (path === produceMethod.path) filter = this.#produceFilter(filter, stream);
    if (path === fetchMethod.path) filter = this.#fetchFilter(filter);
    if (path === keyMethods.append.path) filter = this.#appendFilter(filter, stream);
    const send = (message: Uint8Array): boolean => {
      filter.toBroker(message);
      return true;
    };
    const sendPieces = (pieces: readonly Uint8Array[], sent: () => void): boolean => {
      this.#timers.nextTurn(sent);
      return send(new Uint8Array(Buffer.concat(pieces)));
    };
    return { ...stream, send, sendPieces };
  }

  #produceFilter({ toBroker, toClient }: Ways, stream: MessageStream): Ways {
    const sent = new Map<number, { request: ProduceRequest; action: ProduceAction }>();
    const respond = (response: ProduceResponse) =>
      toClient(produceMethod.response.encode(response));
    return {
      toBroker: (message) => {
        // The broker writes offsets into the message.
        const request = produceMethod.request.decode(new Uint8Array(message));
        this.produced.push(request);
        const action = this.onProduce(request);
        sent.set(request.correlationId, { request, action });
        if (action === 'drop before') stream.fail(BROKEN);
        else if (typeof action === 'object' && 'error' in action) {
          this.#timers.after(1, () => respond(refusal(request, action.error)));
        } else if (action !== 'ignore')
          toBroker(this.hidesPartitionCount ? withoutCounts(request) : message);
      },
      toClient: (message) => {
        const response = produceMethod.response.decode(message);
        const { request, action } = sent.get(response.correlationId) ?? {};
        if (action === undefined) {
          respond({ ...response, creditBytes: this.produceCreditBytes ?? response.creditBytes });
        } else if (action === 'answer') respond(response);
        else if (action === 'drop after') stream.fail(BROKEN);
        else if (typeof action === 'string') return;
        else if ('delayMs' in action) this.#timers.after(action.delayMs, () => respond(response));
        else if ('storeThenError' in action) respond(refusal(request!, action.storeThenError));
      },
    };
  }

  #appendFilter({ toBroker, toClient }: Ways, stream: MessageStream): Ways {
    const { request, response } = keyMethods.append;
    let dropsResponse = false;
    return {
      toBroker: (message) => {
        const { appends } = request.decode(new Uint8Array(message));
        const action = this.onAppend({ appends });
        dropsResponse ||= action === 'drop after';
        if (action === 'drop before') stream.fail(BROKEN);
        else if (typeof action === 'object') {
          const refusals = appends.map(({ correlationId }) => ({
            correlationId,
            error: toErrorMessage(action.error),
            versions: [],
            conflicts: [],
            duplicate: false,
            endOffset: 0,
          }));
          this.#timers.after(1, () => toClient(response.encode({ appends: refusals })));
        } else if (action !== 'ignore') toBroker(message);
      },
      toClient: (message) => {
        if (dropsResponse) stream.fail(BROKEN);
        else toClient(message);
      },
    };
  }

  #fetchFilter({ toBroker, toClient }: Ways): Ways {
    const underWay: Uint8Array[] = [];
    return {
      toBroker: (message) => {
        const request = fetchMethod.request.decode(message);
        this.fetches.push(request);
        toBroker(message);
      },
      toClient: (message) => {
        const { partitions } = fetchMethod.response.decode(message);
        const changed = partitions.map((one) => ({ ...one, ...this.onFetched(one) }));
        underWay.push(fetchMethod.response.encode({ partitions: changed }));
        // Each timer delivers the oldest message, which keeps the order however late a timer is.
        this.#timers.after(this.fetchLatencyMs, () => toClient(underWay.shift()!));
      },
    };
  }
}

/** For `onFetched`: an error in place of records. */
export const refuseWith = (error: ProtocolError) => () => ({
  error: toErrorMessage(error),
  records: [],
});

const withoutCounts = (request: ProduceRequest): Uint8Array =>
  produceMethod.request.encode({
    ...request,
    partitions: request.partitions.map((each) => ({ ...each, partitionCount: 0 })),
  });

const refusal = ({ correlationId, partitions }: ProduceRequest, error: ProtocolError) => ({
  correlationId,
  creditBytes: partitions.reduce((sum, { records }) => sum + records.length, 0),
  partitions: partitions.map(({ topic, partition }) => ({
    topic,
    partition,
    error: toErrorMessage(error),
    baseOffset: -1,
    logAppendTimeMs: -1,
    logStartOffset: -1,
    leaderId: -1,
    leaderEpoch: -1,
  })),
});

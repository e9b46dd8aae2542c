import type { Clock, Timers } from '../../base/env/ports.ts';
import { TimeSlices } from '../../base/env/time-slices.ts';
import type { Caller } from '../../base/model/caller.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { isEndOfRehearsal } from '../../base/model/rehearsal.ts';
import { checkAdmitted } from '../../base/rpc/admit.ts';
import { keyMethods } from '../../base/rpc/api/key-service.ts';
import { fetchMethod, produceMethod } from '../../base/rpc/api/log-service.ts';
import { workMethod } from '../../base/rpc/api/queue-service.ts';
import { listSchedulesMethod, scheduleMethod } from '../../base/rpc/api/schedule-service.ts';
import {
  backupMethods,
  copyMethods,
  groupMethods,
  jobMethods,
  watchMethods,
} from '../../base/rpc/api/services.ts';
import { callerOf, peerOf } from '../../base/rpc/callers.ts';
import { CALLER_GONE, errorOfRpcStatus } from '../../base/rpc/error-message.ts';
import {
  HandlerTable,
  type Method,
  type ServedMethod,
  type TypedStream,
  type TypedStreamEvents,
} from '../../base/rpc/method.ts';
import {
  type CallContext,
  type OnRefused,
  RpcError,
  type RpcStatus,
} from '../../base/rpc/transport.ts';
import type { BrokerApi } from '../broker-api.ts';
import { adminCalls } from './admin-handlers.ts';
import { FetchStream } from './fetch-stream.ts';
import { groupCalls } from './group-handlers.ts';
import { GroupStream } from './group-stream.ts';
import type { GrpcConfig } from './grpc-config.ts';
import { ItemStream } from './item-stream.ts';
import { appendService, readService } from './key-services.ts';
import { LoginGate } from './login-gate.ts';
import { MetadataWatches } from './metadata-watches.ts';
import { ProduceStream } from './produce-stream.ts';
import { payloadBytes, throttleCall } from './throttle.ts';
import { transactionCalls } from './transaction-handlers.ts';
import { type ServerFacts, type UnaryCall, unaryCalls, unlessFenced } from './unary-calls.ts';
import { WorkStream } from './work-stream.ts';

interface OpenStream<In> extends TypedStreamEvents<In> {
  /** Ends the stream as soon as it has answered the requests that it has read. */
  shutdown(reason: ApiError): void;
}

export interface GrpcFacts extends Pick<ServerFacts, 'serverVersion'> {
  /** Whether a call without a login is refused also while rights are not enforced. */
  readonly demandsLogin?: boolean;
}

/** All brokers of a process share this list: tests start hundreds of them. */
const CALLS: readonly UnaryCall[] = [
  ...adminCalls,
  ...unaryCalls(backupMethods, {}),
  ...unaryCalls(copyMethods, {}),
  ...unaryCalls({ listSchedules: listSchedulesMethod }, {}),
  ...unaryCalls(jobMethods, {}),
  ...groupCalls,
  ...transactionCalls,
];

/** The gRPC API: everything it serves, and the streams that are open. */
export class GrpcApi {
  readonly handlers: HandlerTable;
  readonly #open = new Set<OpenStream<never>>();
  readonly #begun = Promise.withResolvers<void>();
  readonly #refusals: BrokerApi['refusals'];
  #isStopping = false;

  constructor(
    config: GrpcConfig,
    env: { readonly clock: Clock; readonly timers: Timers },
    broker: BrokerApi,
    { serverVersion, demandsLogin = false }: GrpcFacts,
    onRefused: OnRefused,
  ) {
    this.handlers = new HandlerTable(
      onRefused,
      (path, response, peer) => broker.refusals.noteResponse(path, response, peer),
      new TimeSlices(env.clock, env.timers),
    );
    this.#refusals = broker.refusals;
    const { logins, quotas } = broker;
    const gate = new LoginGate(demandsLogin, { ...env, logins, quotas, onRefused });
    this.handlers.admit = (call) => gate.admit(call);
    const facts = { serverVersion, maxMessageBytes: config.maxMessageBytes };
    const serveCall = ([method, serve]: UnaryCall, bytes: Uint8Array, context: CallContext) =>
      this.#respondIfAdmitted(method, bytes, context, async (request) =>
        serve(request, broker.as(callerOf(context)), facts),
      );
    // A bound function takes less memory than a closure with its scope.
    for (const call of CALLS)
      this.handlers.unary.set(call[0].path, serveCall.bind(undefined, call));
    this.handlers.unary.set(scheduleMethod.path, (bytes, context) =>
      this.#respondIfAdmitted(scheduleMethod, bytes, context, async (request) => {
        const caller = callerOf(context);
        await throttleCall(caller, 'producer_byte_rate', payloadBytes(request.entries), {
          ...env,
          quotas,
        });
        const useCases = broker.as(caller);
        return await unlessFenced(request, useCases, () => useCases.schedule(request));
      }),
    );
    this.#serve(
      produceMethod,
      (stream, caller) => new ProduceStream(config, env, broker, caller, stream),
    );
    this.#serve(
      fetchMethod,
      (stream, caller) => new FetchStream(config, env, broker, caller, stream),
    );
    const itemDeps = { ...env, broker, maxUnansweredBytes: config.produceCreditBytes };
    this.#serve(
      keyMethods.append,
      (stream, caller) =>
        new ItemStream(appendService(broker.as(caller)), stream, { ...itemDeps, caller }),
    );
    this.#serve(
      keyMethods.readKey,
      (stream, caller) =>
        new ItemStream(readService(broker.as(caller)), stream, { ...itemDeps, caller }),
    );
    this.#serve(
      workMethod,
      (stream, caller, _, isRelayed) => new WorkStream(env, broker, caller, stream, isRelayed),
    );
    const watches = new MetadataWatches(env.timers);
    this.#serve(watchMethods.watchMetadata, (stream, caller) =>
      watches.open(stream, broker.as(caller)),
    );
    this.#serve(
      groupMethods.join,
      (stream, caller, peer) => new GroupStream(broker, caller, stream, peer),
    );
  }

  /**
   * Starts to answer calls. They have waited, as a broker that is not in service would tell them
   * that no topic exists. Streams do not wait: they get a retriable error for a partition until it
   * is led.
   */
  begin(): void {
    this.#begun.resolve();
  }

  /**
   * Refuses new calls and ends all streams: readers at once, producers when what they have sent is
   * answered.
   */
  stop(): void {
    this.#isStopping = true;
    this.#begun.resolve();
    for (const stream of this.#open) stream.shutdown(new ApiError(Errors.BROKER_STOPPING));
  }

  /**
   * Serves a call of another module, whose response is a function that gives its bytes.
   *
   * @param waits the call may wait for records, and its login may end meanwhile
   */
  addCall<Request>(
    { path, request }: Method<Request, unknown>,
    serve: (
      request: Request,
      caller: Caller,
      bytes: Uint8Array,
      context: CallContext,
    ) => Promise<() => Uint8Array>,
    { waits }: { readonly waits: boolean },
  ): void {
    const method = { path, request, response: { encode: (give: () => Uint8Array) => give() } };
    this.handlers.unary.set(path, (bytes, context) =>
      this.#respondIfAdmitted(method, bytes, context, async (request) => {
        const respond = await serve(request, callerOf(context), bytes, context);
        if (waits) checkAdmitted(context, false);
        return respond;
      }),
    );
  }

  async #respondIfAdmitted<Request, Response>(
    method: ServedMethod<Request, Response>,
    bytes: Uint8Array,
    context: CallContext,
    handler: (request: Request) => Promise<Response>,
  ): Promise<Uint8Array> {
    await this.#begun.promise;
    checkAdmitted(context, this.#isStopping);
    try {
      return await this.handlers.respond(method, bytes, context, handler);
    } catch (error) {
      if ((error instanceof ApiError || error instanceof RpcError) && !isEndOfRehearsal(error)) {
        const refused = error instanceof ApiError ? error.error : errorOfRpcStatus(error.status);
        this.#refusals.note(
          method.path,
          { error: refused, detail: error.message },
          peerOf(context),
        );
      }
      throw error;
    }
  }

  #serve<In, Out>(
    method: Method<In, Out>,
    open: (
      stream: TypedStream<Out>,
      caller: Caller,
      peer: string,
      isRelayed: boolean,
    ) => OpenStream<In>,
  ): void {
    this.handlers.onStream(method, (typed, context) => {
      // The signal of the call fires only if the client breaks off. What watches rights must stop
      // at every end.
      const over = new AbortController();
      // The login watch begins first, so that a client whose login has ended is told that, and not
      // that it lacks a right.
      const unwatch = context.admission?.watch((reason) => stream.shutdown(reason));
      const caller = { ...callerOf(context), signal: over.signal };
      const stream = open(typed, caller, peerOf(context), context.caller !== undefined);
      this.#open.add(stream);
      // A stream can still arrive between the stop and the end of its connection.
      if (this.#isStopping) stream.shutdown(new ApiError(Errors.BROKER_STOPPING));
      return {
        onMessage: (message) => stream.onMessage(message),
        onDrain: () => stream.onDrain(),
        onEnd: () => stream.onEnd(),
        onClose: (status: RpcStatus) => {
          this.#open.delete(stream);
          unwatch?.();
          stream.onClose(status);
          over.abort(CALLER_GONE);
        },
      };
    });
  }
}

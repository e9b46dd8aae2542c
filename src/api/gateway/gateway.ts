import type { Caller } from '../../base/model/caller.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { type RecordMethods, recordMethods } from '../../base/rpc/api/record-service.ts';
import type {
  ReadRequest,
  ReadResponse,
} from '../../base/rpc/generated/varve/records/v1/records.ts';
import type { Method } from '../../base/rpc/method.ts';
import { type CallContext, RpcCode, RpcError, type RpcStatus } from '../../base/rpc/transport.ts';
import {
  type Call,
  demandOn,
  type GatewayNode,
  MAX_WAIT_MS,
  type ReadCall,
  TIMEOUT_MS,
} from './call.ts';
import { CallerSuspects } from './caller-suspects.ts';
import { Clients } from './clients.ts';
import type { GatewayConfig } from './gateway-config.ts';
import { groupOf } from './group-source.ts';
import { append, readKey } from './keys.ts';
import { Members } from './members.ts';
import { queueOf } from './queue-source.ts';
import { ResponsePermit } from './response-permit.ts';
import { RunningWrites } from './running-writes.ts';
import { Sends } from './send.ts';
import { Sessions } from './sessions.ts';
import { invalid, responseTo } from './statuses.ts';
import { type MemberCursor, memberCursor, readTopicCursor, type TopicCursor } from './tokens.ts';
import { TopicReads } from './topic-reads.ts';

export type RequestOf<Name extends keyof RecordMethods> = ReturnType<
  RecordMethods[Name]['request']['decode']
>;

/** A handler's result encodes the response. `bytes` is the request as it came. */
type Handler<Request> = (
  request: Request,
  caller: Caller,
  bytes: Uint8Array,
  context: CallContext,
) => Promise<() => Uint8Array>;

/** What a decoded record, value or header takes while it is written. */
const PART_BYTES = 600;

const cursorOfMember = ({ cursor }: { readonly cursor: string }): MemberCursor | undefined =>
  cursor === '' ? undefined : memberCursor.read(cursor);

const cursorOfReader = ({ cursor, key }: ReadRequest): TopicCursor | undefined =>
  cursor === '' || key !== undefined ? undefined : readTopicCursor(cursor);

const hasNoSessions = ({ isRefused, errorCode }: RpcStatus): boolean =>
  isRefused || errorCode === Errors.BROKER_STOPPING.code;

/** Serves `RecordService` with the ordinary client, which it runs on behalf of each caller. */
export class Gateway {
  readonly handlers: { readonly [Name in keyof RecordMethods]: Handler<RequestOf<Name>> };
  readonly #node: GatewayNode;
  readonly #clients: Clients;
  readonly #sessions: Sessions;
  readonly #reads: TopicReads;
  readonly #members: Members;
  readonly #writes: RunningWrites;
  readonly #stopped = new AbortController();
  readonly #forwards = new Set<{ close(): Promise<void> }>();
  #isClosed = false;

  constructor({ memoryBytes }: GatewayConfig, node: GatewayNode) {
    this.#node = node;
    this.#writes = new RunningWrites(node.memory);
    this.#clients = new Clients(node, this.#writes, TIMEOUT_MS);
    this.#sessions = new Sessions(memoryBytes, node.env.random, () => this.#reads.dropIdle());
    this.#reads = new TopicReads(this.#sessions);
    this.#members = new Members(node, this.#sessions);
    const suspects = new CallerSuspects();
    const sends = new Sends();
    this.handlers = {
      send: this.#limited(
        this.#handler(recordMethods.send, (call, request, _, bytes) =>
          sends.send(call, request, bytes),
        ),
        ({ records }) => records.reduce((sum, { headers }) => sum + 1 + headers.length, 0),
      ),
      append: this.#limited(
        this.#handler(recordMethods.append, append),
        ({ values, headers }) => values.length + headers.length,
      ),
      read: this.#withPermit(
        recordMethods.read,
        ({ topic }) => topic,
        cursorOfReader,
        (call, request, cursor) => this.#read(call, request, cursor),
      ),
      consume: this.#withPermit(
        recordMethods.consume,
        ({ topics }) => topics[0] ?? '',
        cursorOfMember,
        (call, request, cursor) =>
          this.#members.serve(call, groupOf(call, request), { ...request, failed: [] }, cursor),
      ),
      take: this.#withPermit(
        recordMethods.take,
        ({ queue }) => queue,
        cursorOfMember,
        async (call, request, cursor) => {
          const queue = queueOf(call, request, suspects);
          const response = await this.#members.serve(call, queue, request, cursor);
          return { ...response, jobs: response.records };
        },
      ),
    };
  }

  /** Gives members this long to finish their records, and writes this long to end. */
  async close(maxWaitMs: number): Promise<void> {
    const late = new AbortController();
    const timer = this.#node.env.timers.after(maxWaitMs, () => late.abort());
    await this.#members.close(late.signal);
    this.#isClosed = true;
    this.#sessions.close();
    this.#reads.close();
    this.#stopped.abort(new ApiError(Errors.BROKER_STOPPING));
    for (const route of this.#forwards) void route.close();
    await this.#clients.close(late.signal);
    timer.cancel();
  }

  #limited<Request>(
    write: Handler<Request>,
    partsOf: (request: Request) => number,
  ): Handler<Request> {
    return (request, caller, bytes, context) => {
      // Its batches, and the messages that bring them to the leaders.
      const keptBytes = 2 * bytes.length + PART_BYTES * (1 + partsOf(request));
      const chargedBytes = context.lowerReserve?.(keptBytes) ?? keptBytes;
      return this.#writes
        .run(caller, chargedBytes, () => write(request, caller, bytes, context))
        .catch((error: unknown) => {
          throw error instanceof ApiError ? responseTo(error) : error;
        });
    };
  }

  /** A permit that the read takes lasts until its response has left. */
  #withPermit<Request, Response, Cursor extends { readonly node: number }>(
    method: Method<Request, Response>,
    topicOf: (request: Request) => string,
    cursorOf: (request: Request) => Cursor | undefined,
    serve: (call: ReadCall, request: Request, cursor: Cursor | undefined) => Promise<Response>,
  ): Handler<Request> {
    return async (request, caller, bytes, context) => {
      const { memory } = this.#node;
      const permit = new ResponsePermit(memory, caller, topicOf(request), this.#stopped.signal);
      const read = this.#handler(
        method,
        ({ node, client }, _, cursor) => serve({ node, caller, client, permit }, request, cursor),
        cursorOf,
      );
      try {
        const encode = await read(request, caller, bytes, context);
        return () => {
          const response = encode();
          permit.leave(response.length);
          if (context.whenLeft === undefined) permit.end();
          else context.whenLeft(() => permit.end());
          return response;
        };
      } catch (error) {
        permit.end();
        throw error;
      }
    };
  }

  /** @param cursorOf reads a cursor that names the node with its session */
  #handler<Request, Response, Cursor extends { readonly node: number }>(
    method: Method<Request, Response>,
    serve: (
      call: Call,
      request: Request,
      cursor: Cursor | undefined,
      bytes: Uint8Array,
    ) => Promise<Response>,
    cursorOf?: (request: Request) => Cursor | undefined,
  ): Handler<Request> {
    const node = this.#node;
    return async (request, caller, bytes, { encode }) => {
      try {
        const cursor = cursorOf?.(request);
        if (cursor !== undefined && cursor.node !== node.nodeId && !this.#isClosed) {
          const forwarded = await this.#forward(cursor.node, method.path, bytes, caller);
          if (forwarded !== undefined) return () => forwarded;
        }
        if (this.#isClosed) throw new ApiError(Errors.BROKER_STOPPING);
        const response = await this.#clients.use(caller, (client) =>
          serve({ node, caller, client }, request, cursor, bytes),
        );
        return () => encode?.(response as object) ?? method.response.encode(response);
      } catch (error) {
        throw responseTo(error);
      }
    };
  }

  /** Undefined if this node is to serve the call after all. */
  async #forward(
    nodeId: number,
    path: string,
    request: Uint8Array,
    caller: Caller,
  ): Promise<Uint8Array | undefined> {
    const route = this.#node.routes.to(nodeId, caller);
    this.#forwards.add(route);
    try {
      return await route.unary(path, request, {
        timeoutMs: MAX_WAIT_MS + 2 * TIMEOUT_MS,
        signal: caller.signal,
      });
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      // The cursor of a read says all, so it does not depend on its node.
      const isRead = path === recordMethods.read.path;
      if (hasNoSessions(error.status) || (isRead && error.status.code === RpcCode.UNAVAILABLE))
        return undefined;
      if (error.status.errorCode !== undefined) throw error;
      throw new ApiError(
        Errors.NETWORK_EXCEPTION,
        `node ${nodeId}, which serves this cursor, has not answered: ${error.message}`,
      );
    } finally {
      this.#forwards.delete(route);
    }
  }

  #read(
    call: ReadCall,
    request: ReadRequest,
    cursor: TopicCursor | undefined,
  ): Promise<ReadResponse> {
    const { topic, key, fromLatest, fromOffset, fromTimestampMs } = request;
    demandOn(call, 'topic', topic, 'Read');
    if (
      [fromLatest, fromOffset !== undefined, fromTimestampMs !== undefined].filter(Boolean).length >
      1
    )
      throw invalid('give only one of from_latest, from_offset and from_timestamp_ms');
    return key === undefined
      ? this.#reads.read(call, request, cursor)
      : readKey(call, request, key);
  }
}

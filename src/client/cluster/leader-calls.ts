import type { TopicPartition } from '../../base/model/ids.ts';
import type { Method } from '../../base/rpc/method.ts';
import type { ClientEnv } from '../client-env.ts';
import { orError, VarveError } from '../errors.ts';
import { Retry } from '../retry.ts';
import { ATTEMPT_TIMEOUT_MS, type BrokerChannels } from './broker-channels.ts';
import type { ClusterMetadata } from './cluster-metadata.ts';

export interface LeaderCall<Item, Request, Response> {
  readonly method: PartitionsMethod<Request, Response>;
  requestOf(items: readonly Item[]): Request;
  /** False to ask the current leader again. What it throws fails the call. */
  isFinal(response: Response, waited: Waited): boolean;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** Refreshes the leaders from another broker after each attempt: the last may be cut off. */
  readonly asksAround?: boolean;
}

/** The state of the retry loop when a response arrived. */
export interface Waited {
  readonly waitedMs: number;
  /** There is no time to ask again. */
  readonly isLate: boolean;
}

export type PartitionsMethod<Request, Response> = Method<
  Request,
  { readonly partitions: readonly Response[] }
>;

/** A broker refuses requests of more than some ten thousand fields. */
const MAX_ITEMS = 1_000;

/** Splits items into as few requests as possible. */
export const partsOf = <T>(items: readonly T[]): T[][] =>
  Array.from({ length: Math.ceil(items.length / MAX_ITEMS) }, (_, part) =>
    items.slice(part * MAX_ITEMS, (part + 1) * MAX_ITEMS),
  );

/** The leader of a new partition may hear of it later than the broker that has named it. */
const LAG_MS = 2_000;

const isUnknown = (response: { readonly error?: { readonly name: string } | undefined }): boolean =>
  response.error?.name === 'UNKNOWN_TOPIC_OR_PARTITION';

/**
 * Calls that only partition leaders can answer. Each leader gets its own partitions, and any broker
 * gets those whose leader is unknown.
 */
export class LeaderCalls {
  readonly #env: ClientEnv;
  readonly #channels: BrokerChannels;
  readonly #metadata: ClusterMetadata;

  constructor(env: ClientEnv, channels: BrokerChannels, metadata: ClusterMetadata) {
    this.#env = env;
    this.#channels = channels;
    this.#metadata = metadata;
  }

  /** Returns the responses in the order of `items`. Fails like `callAny`. */
  async call<Item extends TopicPartition, Request, Response extends object>(
    items: readonly Item[],
    call: LeaderCall<Item, Request, Response>,
  ): Promise<Response[]> {
    return (await this.#call(items, call, false)) as Response[];
  }

  /** Like `call`, but an item that its leader does not serve in time gets its last error. */
  async callSome<Item extends TopicPartition, Request, Response extends object>(
    items: readonly Item[],
    call: LeaderCall<Item, Request, Response>,
  ): Promise<(Response | VarveError)[]> {
    const responses = await this.#call(items, call, true);
    // Any broker could have answered for such an item, so the whole cluster is out of reach.
    const unled = items.findIndex((item) => this.#leaderOf(item) === undefined);
    if (unled >= 0 && responses.every((response) => VarveError.is(response)))
      throw responses[unled];
    return responses;
  }

  async #call<Item extends TopicPartition, Request, Response extends object>(
    items: readonly Item[],
    call: LeaderCall<Item, Request, Response>,
    someAreEnough: boolean,
  ): Promise<(Response | VarveError)[]> {
    const { isFinal, timeoutMs, signal, asksAround } = call;
    const responses: (Response | VarveError)[] = [];
    let left = items.map((_, at) => at);
    for (const retry = new Retry(this.#env, { timeoutMs, signal }); ; await retry.pause()) {
      const asked = left.map((at) => items[at]!);
      const found = await this.#round(asked, { ...call, timeoutMs: retry.leftMs });
      const { waitedMs, isLast: isOver } = retry;
      const waited = { waitedMs, isLate: isOver && !someAreEnough };
      const again: number[] = [];
      for (const [i, at] of left.entries()) {
        const response = found[i]!;
        if (VarveError.is(response)) {
          if (waited.isLate || !response.retriable) throw response;
          // The last round may have had too little time to learn the reason.
          responses[at] = (isOver && responses[at]) || response;
          again.push(at);
        } else {
          responses[at] = response;
          const mayLag = waitedMs < LAG_MS && this.#leaderOf(items[at]!) !== undefined;
          if ((mayLag && isUnknown(response)) || !isFinal(response, waited)) again.push(at);
        }
      }
      if (again.length === 0 || isOver) return responses;
      if (asksAround) this.#metadata.rotateBroker();
      for (const at of again) void this.#metadata.refresh(items[at]!.topic);
      left = again;
    }
  }

  /**
   * Asks all leaders at once; an item has its response, or the failure of the call that it was in.
   */
  async #round<Item extends TopicPartition, Request, Response extends object>(
    items: readonly Item[],
    { method, requestOf, timeoutMs, signal }: LeaderCall<Item, Request, Response>,
  ): Promise<(Response | VarveError)[]> {
    const limits = { timeoutMs, signal };
    const atLeader = { ...limits, attemptTimeoutMs: ATTEMPT_TIMEOUT_MS };
    const found: (Response | VarveError)[] = [];
    const byLeader = Map.groupBy(items.keys(), (at) => this.#leaderOf(items[at]!));
    const parts = [...byLeader].flatMap(([leaderId, places]) =>
      partsOf(places).map((part) => [leaderId, part] as const),
    );
    const calls = parts.map(async ([leaderId, places]) => {
      const request = requestOf(places.map((at) => items[at]!));
      const call =
        leaderId === undefined
          ? this.#channels.callAny(method, request, limits)
          : this.#channels.callNode(leaderId, method, request, atLeader);
      const response = await orError(call, signal);
      for (const [i, at] of places.entries()) {
        found[at] = VarveError.is(response) ? response : response.partitions[i]!;
      }
    });
    await Promise.all(calls);
    return found;
  }

  /** `undefined` if the leader or its address is unknown. */
  #leaderOf(place: TopicPartition): number | undefined {
    const { leaderId } = this.#metadata.leaderOf(place);
    return this.#channels.channelOf(leaderId) === undefined ? undefined : leaderId;
  }
}

import type { TopicPartition } from '../../model/ids.ts';
import type { Method } from '../../rpc/method.ts';
import type { ClientEnv } from '../client-env.ts';
import { VarveError } from '../errors.ts';
import { Retry } from '../retry.ts';
import type { BrokerChannels } from './broker-channels.ts';
import type { ClusterMetadata } from './cluster-metadata.ts';

export interface LeaderCallOptions {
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

type PartitionsMethod<Request, Response> = Method<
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

/** A node that takes longer may no longer lead, so the metadata is refreshed. */
const ATTEMPT_TIMEOUT_MS = 5000;

/** The leader of a new partition may hear of it later than the broker that has named it. */
const LAG_MS = 2_000;

const isUnknown = ({
  error,
}: {
  readonly error?: { readonly name: string } | undefined;
}): boolean => error?.name === 'UNKNOWN_TOPIC_OR_PARTITION';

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

  /**
   * Returns the responses in the order of `items`. A response that `isFinal` rejects is retried at
   * the current leader. Fails like `callAny`, and with any error that `isFinal` throws.
   */
  async call<Item extends TopicPartition, Request, Response extends object>(
    method: PartitionsMethod<Request, Response>,
    items: readonly Item[],
    requestOf: (items: readonly Item[]) => Request,
    isFinal: (response: Response, waited: Waited) => boolean,
    options: LeaderCallOptions,
  ): Promise<Response[]> {
    return (await this.#call(method, items, requestOf, isFinal, options, false)) as Response[];
  }

  /** Like `call`, but an item that its leader does not serve in time gets its last error. */
  async callSome<Item extends TopicPartition, Request, Response extends object>(
    method: PartitionsMethod<Request, Response>,
    items: readonly Item[],
    requestOf: (items: readonly Item[]) => Request,
    isFinal: (response: Response, waited: Waited) => boolean,
    options: LeaderCallOptions,
  ): Promise<(Response | VarveError)[]> {
    const responses = await this.#call(method, items, requestOf, isFinal, options, true);
    // Any broker could have answered for such an item, so the whole cluster is out of reach.
    const unled = items.findIndex((item) => this.#leaderOf(item) === undefined);
    if (unled >= 0 && responses.every((response) => VarveError.is(response)))
      throw responses[unled];
    return responses;
  }

  async #call<Item extends TopicPartition, Request, Response extends object>(
    method: PartitionsMethod<Request, Response>,
    items: readonly Item[],
    requestOf: (items: readonly Item[]) => Request,
    isFinal: (response: Response, waited: Waited) => boolean,
    { timeoutMs, signal, asksAround }: LeaderCallOptions,
    someAreEnough: boolean,
  ): Promise<(Response | VarveError)[]> {
    const responses: (Response | VarveError)[] = [];
    let left = items.map((_, at) => at);
    for (const retry = new Retry(this.#env, { timeoutMs, signal }); ; await retry.pause()) {
      const options = { timeoutMs: retry.leftMs, signal };
      const asked = left.map((at) => items[at]!);
      const found = await this.#round(method, asked, requestOf, options);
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
    method: PartitionsMethod<Request, Response>,
    items: readonly Item[],
    requestOf: (items: readonly Item[]) => Request,
    options: LeaderCallOptions,
  ): Promise<(Response | VarveError)[]> {
    const found: (Response | VarveError)[] = [];
    const byLeader = Map.groupBy(items.keys(), (at) => this.#leaderOf(items[at]!));
    const parts = [...byLeader].flatMap(([leaderId, places]) =>
      partsOf(places).map((part) => [leaderId, part] as const),
    );
    const calls = parts.map(async ([leaderId, places]) => {
      const request = requestOf(places.map((at) => items[at]!));
      const response = await this.#one(method, leaderId, request, options);
      for (const [i, at] of places.entries()) {
        found[at] = VarveError.is(response) ? response : response.partitions[i]!;
      }
    });
    await Promise.all(calls);
    return found;
  }

  async #one<Request, Response>(
    method: Method<Request, Response>,
    leaderId: number | undefined,
    request: Request,
    options: LeaderCallOptions,
  ): Promise<Response | VarveError> {
    const limits = { ...options, attemptTimeoutMs: ATTEMPT_TIMEOUT_MS };
    try {
      if (leaderId === undefined) return await this.#channels.callAny(method, request, options);
      return await this.#channels.callNode(leaderId, method, request, limits);
    } catch (error) {
      options.signal?.throwIfAborted();
      if (VarveError.is(error)) return error;
      throw error;
    }
  }

  /** `undefined` if the leader or its address is unknown. */
  #leaderOf(place: TopicPartition): number | undefined {
    const { leaderId } = this.#metadata.leaderOf(place);
    return this.#channels.channelOf(leaderId) === undefined ? undefined : leaderId;
  }
}

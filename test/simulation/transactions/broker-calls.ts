import { deserialize, serialize } from 'node:v8';
import type { UseCases } from '../../../src/api/broker-api.ts';
import { delay } from '../../../src/base/env/abortable.ts';
import { nodeCaller } from '../../../src/base/model/caller.ts';
import { ApiError, Errors } from '../../../src/base/model/errors.ts';
import { type Channel, RpcError, type ServerHandlers } from '../../../src/base/rpc/transport.ts';
import type { BrokerServices } from '../../../src/core/broker/broker-services.ts';
import { transactionPeerMethods } from '../../../src/core/broker/peers/peer-services.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';

const PATH = '/simulation/Call';
const MAX_WAIT_MS = 2_500;
const PEER_CALLS = /TransactionPeerService\/(Enlist|WriteMarkers)$/;

/** Runs in a broker. It throws `ApiError`, or returns plain data. */
export type Call<Result> = (api: UseCases, services: BrokerServices) => Result | Promise<Result>;

/** `lost` is a call that may still take effect. */
export type Response<Result> = { readonly result: Result } | { readonly error: string };

/**
 * Calls the use cases of brokers over the simulated wires, as the Kafka listener would, which has
 * no simulated sockets. It also makes the calls between coordinators and leaders come late, or
 * twice.
 */
export class BrokerCalls {
  readonly counts = new Map<string, number>();
  readonly #world: ClusterWorld;
  readonly #random: SimulatedRandom;
  /** The wires carry only the number of a call. */
  readonly #calls = new Map<number, Call<unknown>>();
  readonly #channels = new Map<number, Channel>();
  /** The node that answered last, by what was asked. */
  readonly #routes = new Map<string, number>();
  #lastEpochMs: number | undefined;

  constructor(world: ClusterWorld) {
    this.#world = world;
    this.#random = world.scene.random.fork('calls');
    world.cluster.wires.intercept = (host, service) => this.#serve(host, service);
  }

  count(name: string): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
  }

  /** One attempt at one node. */
  async at<Result>(id: number, call: Call<Result>): Promise<Response<Result>> {
    const { scene } = this.#world;
    const number = this.#calls.size;
    this.#calls.set(number, call);
    const channel =
      this.#channels.get(id) ??
      scene.transport.connect(scene.brokers[id - 1]!, { maxMessageBytes: 1 << 26 });
    this.#channels.set(id, channel);
    try {
      return deserialize(await channel.unary(PATH, serialize(number), { timeoutMs: MAX_WAIT_MS }));
    } catch (error) {
      if (!(error instanceof RpcError)) throw error;
      if (this.#channels.get(id) === channel && this.#channels.delete(id)) void channel.close();
      return { error: 'lost' };
    }
  }

  /**
   * Mostly asks the node that answered last, and then any, until an answer is final. So deposed
   * leaders are asked, too.
   *
   * @param onDoubt called after each attempt that may have taken effect unseen, or may still do so
   * @param attempts after these the answer is `lost`
   */
  async ask<Result>(
    route: string,
    call: Call<Result>,
    { onDoubt = () => {}, attempts = Number.POSITIVE_INFINITY } = {},
  ): Promise<Response<Result>> {
    const { ids, scene } = this.#world;
    for (let attempt = 0; attempt < attempts; attempt++) {
      const known = this.#random.chance(0.2) ? undefined : this.#routes.get(route);
      const id = known ?? this.#random.pick(ids);
      const response = await this.at(id, call);
      if (!('error' in response) || !isPassing(response.error)) {
        this.#routes.set(route, id);
        return response;
      }
      onDoubt();
      this.#routes.delete(route);
      await delay(Math.min(5 * 2 ** attempt, 200), scene.env.timers);
    }
    return { error: 'lost' };
  }

  /** Sometimes sends a copy of a call much later, as a slow network would. */
  echo(route: string, call: Call<unknown>): void {
    const id = this.#routes.get(route);
    if (id === undefined || !this.#random.chance(0.15)) return;
    this.count('late copies of requests');
    this.#world.scene.env.timers.after(this.#lateMs(), () => void this.at(id, call));
  }

  /**
   * The markers of the last epoch of a producer id fail for a while, so that its coordinator may
   * end meanwhile.
   */
  #holdsUp(path: string, request: Uint8Array): boolean {
    const { writeMarkers } = transactionPeerMethods;
    if (path !== writeMarkers.path) return false;
    const { markers } = writeMarkers.request.decode(request);
    if (!markers.every(({ producerEpoch }) => producerEpoch === 32_767)) return false;
    this.#lastEpochMs ??= this.#world.nowMs;
    return this.#world.nowMs < this.#lastEpochMs + 10_000;
  }

  #lateMs(): number {
    return this.#random.between(0, this.#random.pick([20, 200, 2_000]));
  }

  #serve(host: string, service: ServerHandlers): ServerHandlers {
    const { cluster, ids, scene } = this.#world;
    const id = ids.find((each) => scene.brokers[each - 1]!.startsWith(`${host}:`));
    if (id === undefined) return service;
    const node = cluster.node(id);
    const { timers } = node.machine.env;
    const unary = new Map(service.unary);
    unary.set(PATH, async (request) => {
      const broker = node.server?.broker;
      try {
        if (broker === undefined) throw new ApiError(Errors.BROKER_STOPPING);
        const call = this.#calls.get(deserialize(request))!;
        return serialize({ result: await call(broker.api.as(nodeCaller), broker.services) });
      } catch (error) {
        if (!(error instanceof ApiError)) cluster.errors.push(error);
        return serialize({ error: (error as ApiError).error?.name ?? 'lost' });
      }
    });
    for (const [path, handle] of service.unary) {
      if (!PEER_CALLS.test(path)) continue;
      unary.set(path, async (request, context) => {
        const copy = request.slice();
        if (this.#holdsUp(path, copy)) throw new ApiError(Errors.NOT_ENOUGH_REPLICAS);
        if (this.#random.chance(0.15)) {
          this.count('late copies of calls between brokers');
          timers.after(this.#lateMs(), () => void handle(copy, context).catch(() => {}));
        }
        if (this.#random.chance(0.03)) await delay(this.#lateMs(), timers);
        const response = await handle(request, context);
        if (this.#random.chance(0.08)) await delay(this.#lateMs(), timers);
        return response;
      });
    }
    return { ...service, unary };
  }
}

const isPassing = (name: string): boolean =>
  name === 'lost' || Errors[name as keyof typeof Errors].retriable;

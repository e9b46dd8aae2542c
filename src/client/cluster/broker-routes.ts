import type { Clock } from '../../base/env/ports.ts';
import type { Warning } from '../../base/model/client-warnings.ts';
import { formatAddress } from '../../base/rpc/address.ts';
import type { Broker } from '../../base/rpc/generated/varve/v1/admin.ts';
import { CheckedChannel, otherClusterText } from '../../base/rpc/identity.ts';
import {
  type Channel,
  type ConnectOptions,
  MAX_RESPONSE_BYTES,
  type TlsOptions,
  type Transport,
} from '../../base/rpc/transport.ts';
import type { ClientLogger } from '../warnings.ts';
import { BalancedChannel } from './balanced-channel.ts';
import { DirectChannel, LOAD_BALANCED_ADVICE } from './direct-channel.ts';

/**
 * The node that an embedded client runs in. The client learns of fenced brokers and metadata
 * changes from it, which saves thousands of idle readers most of their polling.
 */
export interface HostNode {
  /** Where the transport reaches a node, in place of the address that the node advertises. */
  addressOf(nodeId: number): string;
  isInService(nodeId: number): boolean;
  /** Returns a new object after each change of the cluster's metadata. Compare it by identity. */
  image(): object;
}

export interface BrokerRoutesSettings {
  /** `host:port` of brokers to begin with; any of the cluster will do. */
  readonly bootstrap: readonly string[];
  readonly tls: TlsOptions | undefined;
  /** All calls go to the bootstrap addresses. */
  readonly loadBalanced?: boolean | undefined;
  readonly host?: HostNode | undefined;
  /** For the clients of a test broker, which may start again empty. */
  readonly takesAnyCluster?: boolean | undefined;
  readonly logger?: ClientLogger;
}

interface Route {
  readonly nodeId: number;
  /** The node's address, followed by its id if other nodes share that address. */
  readonly name: string;
  /** The addresses to connect to if several nodes share them, as with a load balancer. */
  readonly shared: readonly string[] | undefined;
}

/** When to warn of an unreachable address. The cluster fences a dead broker sooner. */
const UNREACHABLE_MS = 15_000;

/** Decides where a client reaches each broker, and keeps the connections, opened on first use. */
export class BrokerRoutes {
  /** Only nodes of this cluster take the calls. Empty for any. */
  clusterId = '';
  readonly #settings: BrokerRoutesSettings;
  readonly #clock: Clock;
  readonly #transport: Pick<Transport, 'connect'>;
  readonly #routes = new Map<number, Route>();
  readonly #byAddress = new Map<string, CheckedChannel>();
  /** By node id and the name of the route. */
  readonly #byRoute = new Map<string, Channel>();
  /** Since when each advertised address has failed without ever answering. */
  readonly #unreachable = new Map<string, number>();
  readonly #warned = new Set<string>();
  /** The address that responded last comes first. */
  #bootstrap: readonly string[];

  constructor(settings: BrokerRoutesSettings, clock: Clock, transport: Pick<Transport, 'connect'>) {
    this.#settings = settings;
    this.#clock = clock;
    this.#transport = transport;
    this.#bootstrap = settings.bootstrap;
  }

  get nodeIds(): number[] {
    return [...this.#routes.keys()];
  }

  get names(): string[] {
    return Array.from(this.#routes.values(), ({ name }) => name);
  }

  nameOf(nodeId: number): string | undefined {
    return this.#routes.get(nodeId)?.name;
  }

  learn(brokers: readonly Broker[]): void {
    const { loadBalanced, bootstrap } = this.#settings;
    const addresses = brokers.map((broker) => this.#addressOf(broker));
    this.#routes.clear();
    for (const [at, { nodeId }] of brokers.entries()) {
      const address = addresses[at]!;
      let route: Route = { nodeId, name: address, shared: undefined };
      if (loadBalanced)
        route = { nodeId, name: `${bootstrap} (node ${nodeId})`, shared: this.#bootstrap };
      else if (addresses.indexOf(address) !== addresses.lastIndexOf(address))
        route = { nodeId, name: `${address} (node ${nodeId})`, shared: [address] };
      this.#routes.set(nodeId, route);
    }
  }

  hasResponded(name: string): void {
    if (this.#bootstrap.indexOf(name) > 0)
      this.#bootstrap = [...new Set([name, ...this.#bootstrap])];
  }

  /** For calls that only this node may answer. */
  to(nodeId: number): Channel | undefined {
    const route = this.#routes.get(nodeId);
    if (route === undefined) return undefined;
    const key = `${nodeId} ${route.name}`;
    if (!this.#byRoute.has(key)) this.#byRoute.set(key, this.#open(route));
    return this.#byRoute.get(key);
  }

  /** For calls that any node may answer. Takes an address, or one of `names`. */
  at(name: string): Pick<CheckedChannel, 'unary' | 'reconnect'> {
    const route = [...this.#routes.values()].find((each) => each.name === name);
    const channel = route && this.to(route.nodeId);
    return channel instanceof BalancedChannel ? channel.unchecked : this.#connectionAt(name);
  }

  warnOfOtherCluster(address: string, otherId: string): void {
    const advice = 'if that was replaced on purpose, restart the application';
    const found = otherClusterText(otherId, this.clusterId);
    this.#warn({ address }, `${found}; the client waits for its own cluster; ${advice}`);
  }

  /** From now on only nodes of the recovered cluster take the calls. */
  follow(address: string, successorId: string): void {
    const ids = `cluster ${this.clusterId} was recovered as ${successorId}`;
    this.#warn({ address }, `${ids}; the client follows the recovered cluster`);
    this.clusterId = successorId;
  }

  /** A fenced broker has no route. Undefined if only the bootstrap addresses may be used. */
  toFenced(broker: Broker): Channel | undefined {
    return this.#settings.loadBalanced ? undefined : this.#connectionAt(this.#addressOf(broker));
  }

  async close(): Promise<void> {
    const all = [...this.#byAddress.values(), ...this.#byRoute.values()];
    await Promise.all(all.map((channel) => channel.close()));
  }

  #addressOf(broker: Broker): string {
    return this.#settings.host?.addressOf(broker.nodeId) ?? formatAddress(broker);
  }

  #open({ nodeId, name, shared }: Route): Channel {
    if (shared !== undefined)
      return new BalancedChannel(nodeId, shared, {
        clock: this.#clock,
        connect: (address) => this.#connect(address),
        warn: (text) => this.#warn({ address: `${shared}` }, text),
      });
    const isGiven = this.#bootstrap.includes(name) || this.#settings.host !== undefined;
    const onUnreachable = isGiven ? undefined : () => this.#noteUnreachable(name);
    return new DirectChannel(nodeId, this.#connectionAt(name), onUnreachable);
  }

  /** Consumers and workers try for ever, so no error would tell the application. */
  #noteUnreachable(address: string): void {
    const nowMs = this.#clock.monotonicMs();
    const sinceMs = this.#unreachable.get(address) ?? nowMs;
    this.#unreachable.set(address, sinceMs);
    if (
      nowMs - sinceMs >= UNREACHABLE_MS ||
      this.names.every((each) => this.#unreachable.has(each))
    )
      this.#warn(
        { address },
        `a broker cannot be reached at the address that it advertises; ${LOAD_BALANCED_ADVICE}`,
      );
  }

  #warn(fields: { readonly address: string }, text: Warning): void {
    if (!this.#warned.has(text)) this.#settings.logger?.warn(fields, text);
    this.#warned.add(text);
  }

  #connectionAt(address: string): CheckedChannel {
    if (!this.#byAddress.has(address)) this.#byAddress.set(address, this.#connect(address));
    return this.#byAddress.get(address)!;
  }

  #connect(address: string): CheckedChannel {
    const { tls } = this.#settings;
    const options: ConnectOptions = {
      headers: () => ({ clusterId: this.clusterId }),
      maxMessageBytes: MAX_RESPONSE_BYTES,
      warn: (text) => this.#warn({ address }, text),
      ...(tls === undefined ? {} : { tls }),
    };
    return new CheckedChannel(() => this.#transport.connect(address, options), this.#clock);
  }
}

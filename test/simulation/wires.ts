import type { Timers } from '../../src/base/env/ports.ts';
import {
  type CallOptions,
  type Channel,
  type ConnectOptions,
  type MessageStream,
  type Routing,
  RpcCode,
  RpcError,
  type RpcStatus,
  type ServerHandlers,
  type StreamEvents,
  type Transport,
} from '../../src/base/rpc/transport.ts';
import type { Incarnation } from './env/incarnation.ts';
import type { NetworkEnd, SimulatedNetwork } from './simulated-network.ts';

const RESET: RpcStatus = { code: RpcCode.UNAVAILABLE, message: 'the connection was reset' };
const CLOSED: RpcStatus = { code: RpcCode.CANCELLED, message: 'the channel was closed' };

/** After so long without a sign of the peer, both sides give a connection up. */
const KEEPALIVE_MS = 40_000;

/**
 * A simulated network whose wires can go dead without a word, in one direction or both: what is
 * sent is swallowed, connections on which that happened stay dead, and nobody is told before
 * keepalive is.
 */
export class Wires {
  readonly #network: SimulatedNetwork;
  /** `FROM TO`, hosts both. */
  readonly #dead = new Set<string>();
  /** What is open of a process, and its end of the network. */
  readonly #ends = new Map<Incarnation, { readonly end: NetworkEnd; readonly open: Set<Wire> }>();
  /** Connections that were tried. */
  attempts = 0;
  /** Messages that were swallowed. */
  swallowed = 0;
  /**
   * Stands between the network and each service that begins to listen. It lives and dies with the
   * process.
   */
  intercept: (host: string, service: ServerHandlers) => ServerHandlers = (_, service) => service;
  /** Opens the channel of a host to a name, with a function that connects to an address. */
  resolve: (
    from: string,
    name: string,
    options: ConnectOptions,
    connect: (address: string) => Channel,
  ) => Channel = (_from, name, _options, connect) => connect(name);

  constructor(network: SimulatedNetwork) {
    this.#network = network;
  }

  /** From now on nothing passes between two addresses. */
  cut(a: string, b: string): void {
    this.cutOneWay(a, b);
    this.cutOneWay(b, a);
  }

  /** From now on nothing that is sent at one address arrives at another. */
  cutOneWay(from: string, to: string): void {
    this.#dead.add(wayOf(from, to));
  }

  /** Without addresses: all is mended. */
  mend(a?: string, b?: string): void {
    if (a === undefined || b === undefined) {
      this.#dead.clear();
      return;
    }
    this.#dead.delete(wayOf(a, b));
    this.#dead.delete(wayOf(b, a));
  }

  isCut(from: string, to: string): boolean {
    return this.#dead.size > 0 && this.#dead.has(wayOf(from, to));
  }

  /** The network as a process at an address has it. */
  endOf(address: string, incarnation: Incarnation, timers: Timers): Transport {
    const end = this.#network.endOf(incarnation);
    const open = new Set<Wire>();
    this.#ends.set(incarnation, { end, open });
    return {
      listen: (at, service, options) =>
        end.listen(at, { ...this.intercept(address, service), admit: service.admit }, options),
      connect: (name, options) =>
        this.resolve(address, name, options, (to) => {
          this.attempts++;
          const passes = (from: string, at: string): boolean => {
            if (!this.isCut(from, at)) return true;
            this.swallowed++;
            return false;
          };
          return new WiredChannel(end.connect(to, options), {
            incarnation,
            timers,
            open,
            reaches: () => passes(address, to),
            hears: () => passes(to, address),
          });
        }),
    };
  }

  /** All connections of a process break, and it goes on. */
  breakConnections(incarnation: Incarnation): void {
    const own = this.#ends.get(incarnation);
    own?.end.breakConnections();
    for (const wire of [...(own?.open ?? [])]) wire.reset();
  }

  /** A process has died: its machine resets what it had open. */
  died(incarnation: Incarnation): void {
    const own = this.#ends.get(incarnation);
    this.#ends.delete(incarnation);
    own?.end.cut();
    for (const wire of [...(own?.open ?? [])]) wire.reset();
  }
}

const wayOf = (from: string, to: string): string => `${hostOf(from)} ${hostOf(to)}`;
const hostOf = (address: string): string => address.replace(/:\d+$/, '');

interface WireDeps {
  readonly incarnation: Incarnation;
  readonly timers: Timers;
  /** All wires of the process. */
  readonly open: Set<Wire>;
  /** Whether what the client sends now arrives. */
  reaches(): boolean;
  /** Whether what the server sends now arrives. */
  hears(): boolean;
}

/** A connection of a process that may die. */
class WiredChannel implements Channel {
  readonly #channel: Channel;
  readonly #deps: WireDeps;
  readonly #open = new Set<Wire>();

  constructor(channel: Channel, deps: WireDeps) {
    this.#channel = channel;
    this.#deps = deps;
  }

  unary(path: string, request: Uint8Array, options: CallOptions): Promise<Uint8Array> {
    const { reaches, hears, timers, incarnation } = this.#deps;
    return new Promise((resolve, reject) => {
      const { signal, timeoutMs } = options;
      const giveUp = (): void =>
        reject(new RpcError({ code: RpcCode.CANCELLED, message: 'the caller gave up' }));
      const waitInVain = (): void => {
        if (signal?.aborted) giveUp();
        signal?.addEventListener('abort', giveUp, { once: true });
        timers.after(timeoutMs, () => {
          signal?.removeEventListener('abort', giveUp);
          reject(new RpcError({ code: RpcCode.DEADLINE_EXCEEDED, message: 'no answer' }));
        });
      };
      if (!reaches()) {
        waitInVain();
        return;
      }
      const settle = (fn: () => void): void => {
        if (hears()) incarnation.deliver(fn);
        else waitInVain();
      };
      this.#channel.unary(path, request, options).then(
        (response) => settle(() => resolve(response)),
        (error: unknown) => settle(() => reject(error)),
      );
    });
  }

  stream(path: string, events: StreamEvents, routing?: Routing): MessageStream {
    const { open } = this.#deps;
    const wire = new Wire(events, this.#deps);
    open.add(wire);
    this.#open.add(wire);
    const closed = (): void => {
      open.delete(wire);
      this.#open.delete(wire);
    };
    return wire.attach(this.#channel.stream(path, wire.events(closed), routing));
  }

  async close(): Promise<void> {
    const dead = [...this.#open].filter((wire) => wire.isDead);
    if (dead.length === 0) return await this.#channel.close();
    // The server does not hear of it.
    for (const wire of this.#open) wire.fail(CLOSED);
  }
}

/** A stream of a client. */
class Wire {
  readonly #events: StreamEvents;
  readonly #deps: WireDeps;
  #stream: MessageStream | undefined;
  #isDead = false;
  #isClosed = false;

  constructor(events: StreamEvents, deps: WireDeps) {
    this.#events = events;
    this.#deps = deps;
  }

  get isDead(): boolean {
    return this.#isDead;
  }

  /** Both sides find out that the connection is gone, each by itself. */
  reset(): void {
    this.#stream?.fail(RESET);
    this.#deps.incarnation.deliver(() => this.#close(RESET));
  }

  attach(stream: MessageStream): MessageStream {
    this.#stream = stream;
    const { reaches } = this.#deps;
    return {
      send: (message) => this.#passes(reaches) && stream.send(message),
      sendPieces: (pieces, sent) => this.#passes(reaches) && stream.sendPieces(pieces, sent),
      pause: () => stream.pause(),
      resume: () => stream.resume(),
      end: () => {
        if (this.#passes(reaches)) stream.end();
      },
      fail: (status) => this.fail(status),
    };
  }

  fail(status: RpcStatus): void {
    if (this.#passes(this.#deps.reaches)) this.#stream!.fail(status);
    else this.#deps.timers.nextTurn(() => this.#close(status));
  }

  events(closed: () => void): StreamEvents {
    const { hears } = this.#deps;
    const tell = (fn: () => void): void => {
      if (this.#passes(hears)) this.#deps.incarnation.deliver(fn);
    };
    return {
      onMessage: (message) => tell(() => this.#events.onMessage(message)),
      onDrain: () => tell(() => this.#events.onDrain()),
      onEnd: () => tell(() => this.#events.onEnd()),
      onClose: (status) => {
        closed();
        if (this.#passes(hears)) this.#deps.incarnation.deliver(() => this.#close(status));
      },
    };
  }

  #close(status: RpcStatus): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#events.onClose(status);
  }

  /** Once dead, it stays so until keepalive finds out. */
  #passes(isWhole: () => boolean): boolean {
    if (this.#isDead || isWhole()) return !this.#isDead;
    this.#isDead = true;
    this.#deps.timers.after(KEEPALIVE_MS, () => this.reset());
    return false;
  }
}

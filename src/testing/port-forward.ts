import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { parseAddress } from '../base/rpc/address.ts';

/**
 * A port of the loopback that passes its connections on to a node. It stays bound while the node is
 * down. So the node keeps its address over a restart, and no parallel test can take the port
 * meanwhile.
 */
export class PortForward {
  readonly #server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
  readonly #sockets = new Set<Socket>();
  #address = '';
  #target: string | undefined;

  static async open(): Promise<PortForward> {
    const forward = new PortForward();
    const server = forward.#server;
    await new Promise<void>((resolve, reject) => {
      server.on('error', reject).listen(0, '127.0.0.1', resolve);
    });
    forward.#address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    return forward;
  }

  get address(): string {
    return this.#address;
  }

  /** New connections go to this `HOST:PORT`. */
  forwardTo(target: string): void {
    this.#target = target;
  }

  /** Drops all connections, and resets new ones until `forwardTo`. */
  destroy(): void {
    this.#target = undefined;
    for (const socket of this.#sockets) socket.destroy();
  }

  close(): Promise<void> {
    this.destroy();
    return new Promise((resolve) => this.#server.close(() => resolve()));
  }

  #accept(client: Socket): void {
    if (this.#target === undefined) {
      client.on('error', () => {}).resetAndDestroy();
      return;
    }
    const node = connect({ ...parseAddress(this.#target), noDelay: true });
    this.#pipe(client, node);
    this.#pipe(node, client);
  }

  #pipe(from: Socket, to: Socket): void {
    this.#sockets.add(from);
    from.on('error', () => to.destroy());
    from.on('close', () => {
      this.#sockets.delete(from);
      // Data that `to` still receives would stay unread, so it would never see its end.
      to.destroySoon();
    });
    from.pipe(to);
  }
}

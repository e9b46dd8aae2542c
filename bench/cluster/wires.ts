import { spawnSync } from 'node:child_process';

/** How the nodes of a cluster reach each other. */
export interface Wires {
  /** What a command of that node begins with. */
  prefix(id: number): readonly string[];
  host(id: number): string;
  /** The node hears nobody and is heard by nobody, without a word from the network. */
  cut(id: number): void;
  mend(id: number): void;
  close(): void;
}

/** All on the loopback; nothing can be cut. */
export const loopback: Wires = {
  prefix: () => [],
  host: (id) => `127.0.0.${id}`,
  cut: () => {
    throw new Error('only the superuser can cut a network: run this as root');
  },
  mend: () => {},
  close: () => {},
};

/** A network namespace a node, and a bridge between them to which this process belongs, too. */
export class NamespaceWires implements Wires {
  readonly #ids: readonly number[];
  readonly #bridge: string;
  readonly #net: string;

  /**
   * @param bridge its name, of 13 characters at most; what has it from an earlier run is removed
   * @param net the first three numbers of all addresses
   */
  constructor(ids: readonly number[], bridge: string, net: string) {
    this.#ids = ids;
    this.#bridge = bridge;
    this.#net = net;
    this.close();
    ip('link', 'add', bridge, 'type', 'bridge');
    ip('addr', 'add', `${net}.254/24`, 'dev', bridge);
    ip('link', 'set', bridge, 'up');
    for (const id of ids) this.#add(id);
  }

  /** Whether this process may make namespaces. */
  static get isPossible(): boolean {
    if (process.getuid?.() !== 0) return false;
    const name = 'varve-try';
    const isMade = spawnSync('ip', ['netns', 'add', name]).status === 0;
    if (isMade) ip('netns', 'del', name);
    return isMade;
  }

  prefix(id: number): readonly string[] {
    // `ip netns exec` would also hold on to all file systems that are mounted now.
    return ['nsenter', `--net=/run/netns/${this.#linkOf(id)}`];
  }

  host(id: number): string {
    return `${this.#net}.${id}`;
  }

  cut(id: number): void {
    ip('link', 'set', this.#linkOf(id), 'down');
  }

  /** The node and the others do not hear each other; clients reach all of them. */
  setApart(id: number): void {
    for (const other of this.#ids) if (other !== id) this.#route('add', id, other);
  }

  /** These two do not hear each other, until both are mended. */
  cutLink(one: number, other: number): void {
    this.#route('add', one, other);
    this.#route('add', other, one);
  }

  mend(id: number): void {
    ip('link', 'set', this.#linkOf(id), 'up');
    for (const other of this.#ids) if (other !== id) this.#route('del', id, other);
  }

  close(): void {
    for (const id of this.#ids) {
      // It would stay as long as a connection in the namespace waits for an answer.
      spawnSync('ip', ['link', 'del', this.#linkOf(id)]);
      spawnSync('ip', ['netns', 'del', this.#linkOf(id)]);
    }
    spawnSync('ip', ['link', 'del', this.#bridge]);
  }

  #add(id: number): void {
    const space = this.#linkOf(id);
    ip('netns', 'add', space);
    ip('link', 'add', space, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', space);
    ip('link', 'set', space, 'master', this.#bridge);
    ip('link', 'set', space, 'up');
    ip('-n', space, 'addr', 'add', `${this.#net}.${id}/24`, 'dev', 'eth0');
    ip('-n', space, 'link', 'set', 'eth0', 'up');
    ip('-n', space, 'link', 'set', 'lo', 'up');
  }

  /** Whatever a node sends to another one is dropped; there may be nothing to delete. */
  #route(change: 'add' | 'del', id: number, other: number): void {
    spawnSync('ip', ['-n', this.#linkOf(id), 'route', change, 'blackhole', this.host(other)]);
  }

  /** The namespace of a node, and the end of its wire at the bridge. */
  #linkOf(id: number): string {
    return `${this.#bridge}-${id}`;
  }
}

function ip(...args: readonly string[]): void {
  const { status, stderr } = spawnSync('ip', args, { encoding: 'utf8' });
  if (status !== 0) throw new Error(`ip ${args.join(' ')}: ${stderr.trim()}`);
}

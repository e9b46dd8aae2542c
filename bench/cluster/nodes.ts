import { type ChildProcess, spawn } from 'node:child_process';
import { createWriteStream } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { readCpuSeconds } from '../run/cpu-watch.ts';
import type { Wires } from './wires.ts';

export const ENTRY: string = fileURLToPath(new URL('../../dist/cli/main.js', import.meta.url));
/** Of a start, with the wait for the others. */
const READY_MS = 60_000;

export interface NodeOptions {
  /** `KEY=VALUE`. `HOST` in a value stands for the address of the node. */
  readonly settings?: readonly string[];
  /** The arguments of Node that run the command; the built package if they are missing. */
  readonly program?: readonly string[];
  readonly servesHttp?: boolean;
  /** Where the nodes reach each other, if a proxy stands between them. */
  readonly voterPort?: number;
  /** All nodes vote if this is missing. */
  readonly voterIds?: readonly number[];
}

/** Nodes of a cluster, a process each. */
export class ClusterNodes {
  readonly ids: readonly number[];
  readonly #folder: string;
  readonly #wires: Wires;
  readonly #options: NodeOptions;
  readonly #processes = new Map<number, ChildProcess>();

  constructor(folder: string, ids: readonly number[], wires: Wires, options: NodeOptions = {}) {
    this.#folder = folder;
    this.ids = ids;
    this.#wires = wires;
    this.#options = options;
  }

  /** `HOST:PORT` of the gRPC API. */
  address(id: number): string {
    return `${this.#wires.host(id)}:9095`;
  }

  httpAddress(id: number): string {
    return `${this.#wires.host(id)}:9644`;
  }

  pid(id: number): number {
    return this.#processes.get(id)!.pid!;
  }

  /** Of all nodes together, since their start. */
  cpuSeconds(): number {
    return readCpuSeconds(...this.ids.map((id) => this.pid(id)));
  }

  isRunning(id: number): boolean {
    return this.#processes.has(id);
  }

  /** Resolves when the node serves. */
  async start(id: number, readyMs = READY_MS): Promise<void> {
    const { voterPort = 9093, voterIds = this.ids } = this.#options;
    const voters = voterIds
      .map((each) => `${each}@${this.#wires.host(each)}:${voterPort}`)
      .join(',');
    const host = this.#wires.host(id);
    const { settings = [], program = [ENTRY], servesHttp = false } = this.#options;
    const [file, ...args] = [
      ...this.#wires.prefix(id),
      ...[process.execPath, ...program, 'start', '--json', '--insecure'],
      ...['--data-dir', join(this.#folder, `node-${id}`), '--node-id', `${id}`],
      ...['--voters', voters, '--peer', `${host}:9093`, '--grpc', this.address(id)],
      ...(settings.some((setting) => setting.startsWith('kafka.listeners='))
        ? []
        : ['--kafka', '']),
      ...['--http', servesHttp ? this.httpAddress(id) : ''],
      ...settings.flatMap((setting) => ['--set', setting.replace('HOST', host)]),
    ];
    const child = spawn(file!, args, { stdio: ['ignore', 'pipe', 'pipe'] });
    this.#processes.set(id, child);
    child.stderr.pipe(createWriteStream(join(this.#folder, `node-${id}.log`), { flags: 'a' }));
    child.once('exit', () => {
      if (this.#processes.get(id) === child) this.#processes.delete(id);
    });
    await new Promise<void>((resolve, reject) => {
      const late = setTimeout(() => reject(new Error(`node ${id} does not start`)), readyMs);
      createInterface({ input: child.stdout }).on('line', (line) => {
        clearTimeout(late);
        if (line.includes('"ready"')) resolve();
      });
      child.once('exit', (code) => reject(new Error(`node ${id} ended with ${code}`)));
    });
  }

  signal(id: number, signal: NodeJS.Signals): void {
    this.#processes.get(id)?.kill(signal);
  }

  /** Resolves when the process has ended. */
  async end(id: number, signal: NodeJS.Signals): Promise<void> {
    const child = this.#processes.get(id);
    if (child === undefined) return;
    const ended = new Promise((resolve) => child.once('exit', resolve));
    child.kill(signal);
    await ended;
  }

  async close(): Promise<void> {
    await Promise.all(this.ids.map((id) => this.end(id, 'SIGKILL')));
  }
}

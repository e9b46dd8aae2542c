import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { withFreePort } from './ports.ts';

/** An entry of the package: in the build of this run of tests, or else in the sources. */
export function entryOf(module: 'cli' | 'client' | 'testing'): string {
  const build = process.env['TEST_BUILD'];
  if (build !== undefined) return `${build}/dist/${module}/main.js`;
  return fileURLToPath(new URL(`../../src/${module}/main.ts`, import.meta.url));
}

/** A folder of its own for a test, removed by `dispose`. */
export class TemporaryFolder implements Disposable {
  readonly path = mkdtempSync(join(tmpdir(), 'varve-test-'));

  [Symbol.dispose](): void {
    rmSync(this.path, { recursive: true, force: true });
  }
}

/** Starts `varve …` as a process of its own. */
export function varve(...args: readonly string[]): ChildProcess {
  return varveWith({}, args);
}

type Variables = Readonly<Record<string, string>>;

/** The same, with environment variables beside those of this process. */
export function varveWith(
  variables: Variables,
  args: readonly string[],
  program: string = entryOf('cli'),
  prefix: readonly string[] = [],
): ChildProcess {
  const own = { ...process.env };
  // Node caches by path, so the cache of a temporary build must go with it.
  if (own['TEST_BUILD'] !== undefined) own['NODE_COMPILE_CACHE'] = `${own['TEST_BUILD']}/compiled`;
  const [file, ...rest] = [...prefix, process.execPath, program, ...args];
  return spawn(file!, rest, {
    stdio: ['pipe', 'pipe', 'pipe'],
    env: { ...own, ...variables, AWS_EC2_METADATA_DISABLED: 'true' },
  });
}

/** What a finished command printed and how it ended. */
export interface Finished {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs `varve …` to its end. */
export function run(args: readonly string[], input?: string | Uint8Array): Promise<Finished> {
  const child = varve(...args);
  // A command that ends early does not read its input; its exit code says what is wrong.
  child.stdin?.on('error', () => {});
  child.stdin?.end(input);
  return finished(child);
}

/** Waits for the end of a process; its input is the caller's. */
export async function finished(child: ChildProcess): Promise<Finished> {
  const stdout = new LineOutput(child.stdout!);
  const stderr = new LineOutput(child.stderr!);
  const [code] = (await once(child, 'close')) as [number | null];
  return { code, stdout: stdout.text, stderr: stderr.text };
}

/**
 * The output of a process, taken as fast as it comes: who reads line by line and does something in
 * between makes the process wait, and it then has nothing under way when it matters.
 */
export class LineOutput {
  readonly #chunks: Buffer[] = [];
  #lines = 0;
  #wanted = Number.POSITIVE_INFINITY;
  #hasEnded = false;
  #onReached: (() => void) | undefined;

  constructor(stream: Readable) {
    stream.on('data', (chunk: Buffer) => {
      this.#chunks.push(chunk);
      for (let at = chunk.indexOf(10); at >= 0; at = chunk.indexOf(10, at + 1)) this.#lines++;
      if (this.#lines >= this.#wanted) this.#onReached?.();
    });
    stream.on('end', () => {
      this.#hasEnded = true;
      this.#onReached?.();
    });
  }

  get text(): string {
    return Buffer.concat(this.#chunks).toString();
  }

  /** Resolves when there are so many lines, or when there will be no more. */
  reached(lines: number): Promise<void> {
    this.#wanted = lines;
    if (this.#lines >= lines || this.#hasEnded) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onReached = resolve;
    });
  }
}

interface ReadyEvent {
  readonly event: string;
  readonly grpc: string;
  readonly http: string;
  readonly kafka: readonly string[];
}

/** A broker as a process that can be killed and started again on the same data and address. */
export class BrokerProcess implements AsyncDisposable {
  readonly #dataDir: string;
  readonly #options: readonly string[];
  #child: ChildProcess | undefined;
  #log = '';
  /** `host:port` of the gRPC API; the same after every start. */
  address = '127.0.0.1:0';
  httpAddress = '127.0.0.1:0';
  /** Of the Kafka API; empty if it has none. */
  kafkaAddress = '';
  /** Of its environment. */
  variables: Variables = {};
  /** What its command begins with. */
  prefix: readonly string[] = [];
  /** What is started; this version if it is undefined. */
  program: string | undefined;

  constructor(dataDir: string, ...options: readonly string[]) {
    this.#dataDir = dataDir;
    this.#options = options;
  }

  /** What the broker has logged since it was started last. */
  get log(): string {
    return this.#log;
  }

  /** Of the process that runs; -1 if none does. */
  get pid(): number {
    return this.#child?.pid ?? -1;
  }

  /** Whether the process has ended by itself. */
  get hasExited(): boolean {
    return typeof this.#child?.exitCode === 'number';
  }

  /** Resolves when the broker is ready. */
  async start(): Promise<void> {
    this.#log = '';
    // A port that the system has chosen may go to another process while the broker is down.
    this.address = await withFreePort(this.address);
    this.httpAddress = await withFreePort(this.httpAddress);
    this.kafkaAddress = await withFreePort(this.kafkaAddress);
    const args = [
      ...['start', '--data-dir', this.#dataDir],
      ...['--grpc', this.address, '--http', this.httpAddress, '--kafka', this.kafkaAddress],
      ...['--json', ...this.#options],
    ];
    const child = varveWith(this.variables, args, this.program, this.prefix);
    this.#child = child;
    child.stderr?.on('data', (chunk: Buffer) => {
      this.#log += chunk.toString();
    });
    for await (const line of createInterface({ input: child.stdout! })) {
      const { event, grpc, http, kafka } = JSON.parse(line) as ReadyEvent;
      if (event !== 'ready') continue;
      this.address = grpc;
      this.httpAddress = http;
      this.kafkaAddress = kafka[0] ?? '';
      child.stdout?.resume();
      return;
    }
    throw new Error(`the broker ended before it was ready:\n${this.#log}`);
  }

  /** kill -9: nothing of the process runs any more. */
  async kill(): Promise<void> {
    await this.#end('SIGKILL');
  }

  /** A graceful stop; resolves with the exit code. */
  async stop(): Promise<number | null> {
    return await this.#end('SIGTERM');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
  }

  async #end(signal: 'SIGKILL' | 'SIGTERM'): Promise<number | null> {
    const child = this.#child;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return null;
    const exited = once(child, 'exit');
    child.kill(signal);
    const [code] = (await exited) as [number | null];
    this.#child = undefined;
    return code;
  }
}

/** The value of a metric of the process that has no labels. */
export async function metric(broker: BrokerProcess, name: string): Promise<number> {
  const text = await metricsOf(broker);
  const line = text.split('\n').find((each) => each.startsWith(`${name} `));
  if (line === undefined) throw new Error(`there is no metric ${name}`);
  return Number(line.slice(name.length + 1));
}

/** All metrics of the process, in Prometheus' form. */
export async function metricsOf(broker: BrokerProcess): Promise<string> {
  return await (await fetch(`http://${broker.httpAddress}/metrics`)).text();
}

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { delimiter, dirname } from 'node:path';
import { until, within } from '../../support/cluster-processes.ts';
import { LineOutput } from '../../support/processes.ts';

/** Node's pipes are sockets, on which bash would read `~/.bashrc` and get another `PATH`. */
export const BASH = ['--norc', '-ec'];

/** A script that goes on until Ctrl-C, as in a terminal of its own. */
export class Terminal implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #output: LineOutput;
  readonly #closed: Promise<unknown[]>;

  constructor(script: string, cwd: string, env: Readonly<Record<string, string>> = {}) {
    this.#child = spawn('bash', [...BASH, `exec 2>&1\n${script}`], {
      cwd,
      env: { ...process.env, ...env },
      // Ctrl-C goes to a whole process group.
      detached: true,
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    this.#output = new LineOutput(this.#child.stdout!);
    this.#closed = once(this.#child, 'close');
  }

  get text(): string {
    return this.#output.text;
  }

  async shows(pattern: RegExp): Promise<void> {
    const isOver = () => pattern.test(this.text) || this.#child.exitCode !== null;
    await until(`${pattern}`, isOver).catch(() => {});
    if (!pattern.test(this.text)) throw new Error(`${pattern} is not in:\n${this.text}`);
  }

  /** Resolves with the exit code. */
  async interrupt(): Promise<unknown> {
    const { pid, exitCode, signalCode } = this.#child;
    if (exitCode === null && signalCode === null) process.kill(-pid!, 'SIGINT');
    try {
      return (await within(this.#closed, `the end after Ctrl-C of:\n${this.text}`))[0];
    } catch (error) {
      process.kill(-pid!, 'SIGKILL');
      throw error;
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.interrupt();
  }
}

/** `PATH` with the folders of these programs first. */
export const pathWith = (...programs: readonly string[]): string =>
  [...programs.map(dirname), process.env['PATH']].join(delimiter);

import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import type { Readable, Writable } from 'node:stream';
import { until } from '../../../support/cluster-processes.ts';
import type { Program } from '../client.ts';

/** What a program for groups is told at its start, as JSON. */
export interface GroupJob {
  /** `host:port`, or several of a cluster with commas between them. */
  readonly server: string;
  readonly groupId: string;
  readonly topic: string;
  readonly sessionTimeoutMs: number;
}

/**
 * What it prints, a line each: its partitions when they change, each record, and an answer to each
 * command.
 */
type Line =
  | { readonly partitions: readonly number[] }
  | { readonly record: ReadRecord }
  | { readonly answer: unknown }
  | { readonly error: string }
  | { readonly unsupported: string };

/** Partition, offset and value. */
export type ReadRecord = readonly [partition: number, offset: number, value: string];

/** The client itself cannot do what a command says. */
export class UnsupportedCommand extends Error {}

/**
 * A client in a process of its own, which can join a group, die, and ask about groups. It does what
 * it is told by lines of JSON, one after another, and ends when its input does.
 */
export class GroupProgram implements Disposable {
  /** What it was assigned, one after another. */
  readonly assignments: (readonly number[])[] = [];
  readonly records: ReadRecord[] = [];
  readonly #child: ChildProcessByStdio<Writable, Readable, Readable>;
  readonly #answers: Line[] = [];
  readonly #complaints: string[] = [];
  #end: string | null = null;

  constructor({ file, env, groupArgs }: Program, job: GroupJob) {
    // A group of processes, as some clients are a command that the program starts.
    this.#child = spawn(file, [...(groupArgs ?? []), JSON.stringify(job)], {
      stdio: ['pipe', 'pipe', 'pipe'],
      env: { ...process.env, ...env },
      detached: true,
    });
    this.#child.stdin.on('error', () => {});
    this.#child.on('error', ({ message }) => {
      this.#end = message;
    });
    this.#child.on('close', (code, signal) => {
      this.#end = `ended with ${code ?? signal}`;
    });
    createInterface({ input: this.#child.stderr }).on('line', (line) => this.#complain(line));
    createInterface({ input: this.#child.stdout }).on('line', (line) => this.#hear(line));
  }

  get isRunning(): boolean {
    return this.#end === null;
  }

  /** What it is assigned now. */
  get partitions(): readonly number[] {
    return this.assignments.at(-1) ?? [];
  }

  /** @throws UnsupportedCommand if the client has no such thing */
  async ask(command: string, args: object = {}): Promise<unknown> {
    this.#child.stdin.write(`${JSON.stringify({ command, ...args })}\n`);
    await this.until(`an answer to ${command}`, () => this.#answers.length > 0);
    const response = this.#answers.shift()!;
    if ('unsupported' in response) throw new UnsupportedCommand(response.unsupported);
    if ('error' in response) throw new Error(`${command}: ${response.error}`);
    return 'answer' in response ? response.answer : null;
  }

  /** Fails with what the program said if it does not come true. */
  async until(what: string, holds: () => boolean): Promise<void> {
    const isOver = () => holds() || this.#end !== null;
    await until(what, isOver, MAX_WAIT_MS).catch((error: Error) => {
      throw new Error(`${error.message}; ${this.#state}`);
    });
    if (!holds()) throw new Error(`no ${what}: it ${this.#end}; ${this.#state}`);
  }

  /** Without a word to the group. */
  kill(): void {
    if (this.#end !== null || this.#child.pid === undefined) return;
    try {
      process.kill(-this.#child.pid, 'SIGKILL');
    } catch (error) {
      // The program has ended, and its pipes are not closed yet.
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
    }
  }

  [Symbol.dispose](): void {
    this.kill();
  }

  get #state(): string {
    const assigned = this.assignments.map((each) => `[${each}]`).join(' ');
    const said = this.#complaints.join('\n');
    return `it was assigned ${assigned || 'nothing'} and read ${this.records.length} records; it said:\n${said}`;
  }

  #hear(text: string): void {
    let line: Line;
    try {
      line = JSON.parse(text) as Line;
    } catch {
      this.#complain(text);
      return;
    }
    if ('partitions' in line) this.assignments.push(line.partitions.toSorted((a, b) => a - b));
    else if ('record' in line) this.records.push(line.record);
    else this.#answers.push(line);
  }

  #complain(text: string): void {
    this.#complaints.push(text);
    if (this.#complaints.length > MAX_COMPLAINTS) this.#complaints.shift();
  }
}

const MAX_WAIT_MS = 45_000;
const MAX_COMPLAINTS = 20;

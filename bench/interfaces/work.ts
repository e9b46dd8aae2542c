import { execFile } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { Client } from '../../src/client/main.ts';
import type { Item } from './inputs.ts';
import type { Interface, InterfaceWork, WorkOf } from './scenarios.ts';

/** One work through one interface, for the load process. */
export interface InterfaceJob {
  readonly through: Interface;
  readonly work: InterfaceWork;
  readonly warmupSeconds: number;
  readonly seconds: number;
  /** Of the server whose CPU time counts. */
  readonly pid: number;
  /** The addresses of the node. `calls` is that of plain gRPC, which a bare server may answer. */
  readonly grpc: string;
  readonly calls: string;
  readonly kafka: string;
  readonly httpApi: string;
  /** Paths of the entry points. */
  readonly commandFile: string;
  readonly clientFile: string;
  /** For the load's own files. */
  readonly folder: string;
}

/** What a work begins with. */
export interface Scene extends InterfaceJob {
  readonly client: Client;
  /** It exists, and has the items if the work reads. */
  readonly topic: string;
  readonly items: readonly Item[];
}

/** Does the work once, and resolves to the number of operations. `name` is new in each pass. */
export type Pass = (name: string) => Promise<number>;

/** The works of one interface. Only their passes are timed. */
export type Works<Name extends Interface> = Record<
  WorkOf<Name>,
  (scene: Scene) => Pass | Promise<Pass>
>;

export const DAY_MS: number = 24 * 3_600_000;
export const EVENTS_OF_A_KEY = 10;
/** Keys that one pass calls for. */
export const KEYS = 2_000;

/** Sends all items, 500 in a call, with four calls under way. */
export async function inCalls(
  items: readonly Item[],
  call: (some: readonly Item[]) => Promise<unknown>,
): Promise<number> {
  await together(4, Math.ceil(items.length / 500), (at) => call(items.slice(500 * at, 500 * ++at)));
  return items.length;
}

type Call = (item: Item) => Promise<unknown>;

export const manyAtATime = (items: readonly Item[], call: Call): Promise<number> =>
  together(64, KEYS, (at) => call(items[at]!));

export const oneAtATime = (items: readonly Item[], call: Call): Promise<number> =>
  together(1, 100, (at) => call(items[at]!));

async function together(
  callers: number,
  calls: number,
  call: (at: number) => Promise<unknown>,
): Promise<number> {
  let next = 0;
  const caller = async (): Promise<void> => {
    while (next < calls) await call(next++);
  };
  await Promise.all(Array.from({ length: callers }, caller));
  return calls;
}

/** A work that has done less than it should must not pass for a fast one. */
export function demand(what: string, actual: number, expected: number): void {
  if (actual !== expected) throw new Error(`expected ${expected} ${what}, but got ${actual}`);
}

export const keyedLine = ({ key, value }: Item): string => `${key}|${value}`;

/** Returns the path of the file. */
export function writeLines({ folder }: Scene, lines: readonly string[]): string {
  const file = join(folder, 'input');
  writeFileSync(file, `${lines.join('\n')}\n`);
  return file;
}

/** Runs a program, which counts as one operation. It is JavaScript, as stripping types would add to a start. */
export async function runProgram(source: string): Promise<number> {
  await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', source], {
    cwd: import.meta.dirname,
  });
  return 1;
}

/** Gives a worker a new queue with the whole topic as its backlog. */
export async function inNewQueue(
  { client, topic, items }: Scene,
  name: string,
  work: () => Promise<void>,
): Promise<number> {
  await client.admin().createQueue(name, { topics: [topic], from: 'earliest' });
  await work();
  return items.length;
}

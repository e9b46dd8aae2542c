import { deepStrictEqual } from 'node:assert/strict';
import type { Program } from '../client.ts';
import { type GroupJob, GroupProgram, type ReadRecord } from './group-program.ts';

/**
 * Writes so many records, whose values are `record` and their offsets, to the ends of so many
 * partitions.
 */
export type Produce = (
  topic: string,
  partitionCount: number,
  from: number,
  count: number,
) => Promise<void>;

export interface Membership {
  /** Of a static member. */
  readonly instanceId?: string;
  readonly isCooperative?: boolean;
  /** By the newer protocol, where the coordinator assigns the partitions. */
  readonly isModern?: boolean;
}

export const PARTITIONS = [0, 1, 2, 3];
const BATCH = 10;

/** A group that reads a topic of four partitions, and whoever has been in it. */
export class GroupScene implements Disposable {
  readonly #program: Program;
  readonly #job: GroupJob;
  readonly #produce: Produce;
  readonly #clients: GroupProgram[] = [];
  /** The next offset of each partition. */
  #end = 0;

  constructor(program: Program, job: GroupJob, produce: Produce) {
    this.#program = program;
    this.#job = job;
    this.#produce = produce;
  }

  get groupId(): string {
    return this.#job.groupId;
  }

  /** `host:port` of a broker. */
  get server(): string {
    return this.#job.server.split(',')[0]!;
  }

  get topic(): string {
    return this.#job.topic;
  }

  get end(): number {
    return this.#end;
  }

  /** A client that is no member. */
  start(program: Program = this.#program): GroupProgram {
    const client = new GroupProgram(program, this.#job);
    this.#clients.push(client);
    return client;
  }

  /** @throws UnsupportedCommand if the client cannot be such a member */
  async join(how: Membership = {}, program?: Program): Promise<GroupProgram> {
    const member = this.start(program);
    await member.ask('join', how);
    return member;
  }

  /** Resolves when these members have all partitions between them, and each has some. */
  async shared(...members: readonly GroupProgram[]): Promise<void> {
    await members[0]!.until(`share for each of ${members.length} members`, () => {
      const given = members.flatMap(({ partitions }) => partitions).sort();
      return (
        members.every(({ partitions }) => partitions.length > 0) && `${given}` === `${PARTITIONS}`
      );
    });
  }

  async produce(): Promise<void> {
    await this.#produce(this.#job.topic, PARTITIONS.length, this.#end, BATCH);
    this.#end += BATCH;
  }

  /**
   * Resolves when the group has read each record from an offset on, since `forget`; fails if one
   * came twice.
   */
  async hasRead(from = 0): Promise<void> {
    const wanted = await this.hasReachedEnd(from);
    const surplus = this.#read().filter((each) => !wanted.delete(each));
    deepStrictEqual(surplus, [], 'what was read twice, or is no record');
  }

  /** The same, however often each came. Returns all records. */
  async hasReachedEnd(from = 0): Promise<Set<string>> {
    const wanted = PARTITIONS.flatMap((partition) =>
      Array.from({ length: this.#end - from }, (_, at) =>
        String([partition, from + at, `record ${from + at}`] satisfies ReadRecord),
      ),
    );
    const living = this.#clients.findLast(({ isRunning }) => isRunning)!;
    await living.until(`records from offset ${from} to ${this.#end}`, () => {
      const found = new Set(this.#read());
      return wanted.every((each) => found.has(each));
    });
    return new Set(wanted);
  }

  /** What was read so far does not count any more. */
  forget(): void {
    for (const { records } of this.#clients) records.length = 0;
  }

  #read(): string[] {
    return this.#clients.flatMap(({ records }) => records.map(String));
  }

  [Symbol.dispose](): void {
    for (const client of this.#clients) client.kill();
  }
}

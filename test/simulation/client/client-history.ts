/**
 * What the programs of a seed have done and seen. Each `…At` is a tick: ticks rise from event to
 * event, also within one moment of virtual time. Infinity stands for never.
 */

/** A record, by the name of its partition. */
export interface Place {
  readonly name: string;
  readonly offset: number;
}

/** An acknowledged record. */
export interface Written extends Place {
  readonly key: string;
  readonly isReadable: boolean;
  readonly sentAt: number;
  readonly storedAt: number;
}

/** One consumer of the group. */
export interface Member {
  readonly id: string;
  readonly createdAt: number;
  /** It has `onUnreadable: 'skip'`. */
  readonly skips: boolean;
  readonly warnings: { readonly text: string; readonly at: number }[];
  /** When it called `stop` or `close`. */
  stoppedAt: number;
  /** It has crashed, stood still, or had a hook fail: what it has done may be done again. */
  isTroubled: boolean;
  /** Errors of its hooks and handlers that have not reached the program again. */
  readonly unheard: Set<Error>;
  /** Set when `close` has settled. */
  closed?: { readonly at: number; readonly afterMs: number; readonly limitMs: number };
  /** How many partitions it still had long after a loop had ended. */
  keptUnused: number;
}

/** A call of a handler, or a pass through the body of a loop. */
export interface Work {
  readonly member: Member;
  readonly name: string;
  readonly offsets: readonly number[];
  /** It waits for earlier records of its key. */
  readonly isOrdered: boolean;
  readonly wasPaused: boolean;
  /** How many more ran beside it than `concurrency` allows. */
  readonly excess: number;
  readonly signal: AbortSignal | undefined;
  readonly beganAt: number;
  endedAt: number;
  finishedAt: number;
  hasCalledClose: boolean;
}

/** The program has asked to pass the records from `offset` to before `end`. */
export interface Passing extends Place {
  readonly end: number;
  readonly at: number;
}

/** An offset on its way to or from a coordinator. */
export interface Told extends Place {
  readonly member: Member;
  readonly metadata: string;
  readonly at: number;
}

export class ClientHistory {
  readonly written: Written[] = [];
  readonly members: Member[] = [];
  readonly works: Work[] = [];
  /** By a seek, by `finish`, or by `onUnreadable`. */
  readonly passings: Passing[] = [];
  /** By a request to delete records. */
  readonly deletions: Passing[] = [];
  /** Calls of `commit(record)`. */
  readonly approvals: Passing[] = [];
  /** Partitions in which a program has moved. */
  readonly moved = new Set<string>();
  readonly commits: Told[] = [];
  readonly grants: Told[] = [];
  /** The longest that a program has computed without a turn of its event loop. */
  longestRangeMs = 0;
  /** What programs have found wrong at once, by the checker that it concerns. */
  readonly complaints: { readonly checker: string; readonly problem: string }[] = [];
  /** At the end: the offsets that the logs still have. */
  readonly kept = new Map<string, Set<number>>();
  /** The compacted table as it was written, and as its projection has it at the end. */
  readonly table = new Map<string, bigint>();
  projected: unknown;
  /** The offset after the newest record of the table that was acknowledged. */
  tableEnd = 0;
  readonly counts = new Map<string, number>();
  #ticks = 0;

  tick(): number {
    return ++this.#ticks;
  }

  count(what: string): void {
    this.counts.set(what, (this.counts.get(what) ?? 0) + 1);
  }
}

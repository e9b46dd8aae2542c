/** It has a group, queues, scheduled records, deletions and a producer with a fast clock. */
export const ORDERS = 'orders';
export const PAYMENTS = 'payments';
/** It is compacted. */
export const PRICES = 'prices';
export const PARTITIONS = { [ORDERS]: 2, [PAYMENTS]: 2, [PRICES]: 1 };
export const TOPICS = [ORDERS, PAYMENTS, PRICES] as const;
export const GROUP = 'audit';
export const QUEUE = 'packing';
/** It is newer than all backups. */
export const NEW_QUEUE = 'shipping';
/** Jobs and scheduled records that wait so long come only when the clocks leap. */
export const LONG_MS = 3_600_000;
export const NEVER = Number.POSITIVE_INFINITY;

/** A call has taken effect at some moment between these times. */
export interface Call {
  readonly sentMs: number;
  /** When a client first knew of its effect, by an answer or by a read. */
  knownMs: number;
}

/** The moment that a restore shows lies between these times. */
export interface Span {
  readonly fromMs: number;
  readonly toMs: number;
}

export const isSurelyIn = (call: Call | undefined, { fromMs }: Span): boolean =>
  call !== undefined && call.knownMs < fromMs;

export const mayBeIn = (call: Call | undefined, { toMs }: Span): boolean =>
  call !== undefined && call.sentMs <= toMs;

export interface Written extends Call {
  readonly topic: string;
  readonly partition: number;
  readonly key: string | null;
  /** No other record has it. */
  readonly value: string;
  readonly timestampMs: number;
  offset: number;
  readonly transaction?: Transaction | undefined;
}

export interface Transaction extends Call {
  readonly records: Written[];
  /** What it commits for the group, by partition of the orders. */
  readonly offsets: Map<number, number>;
}

export interface Schedule extends Call {
  readonly id: string;
  readonly value: string;
  /** The call that has cancelled or replaced it. */
  end?: Call;
}

export interface Deletion extends Call {
  readonly partition: number;
  readonly beforeOffset: number;
}

/** What the clients of the original cluster did, and when. It knows nothing of backup files. */
export class Ledger {
  /** By value. Those of aborted transactions never become known. */
  readonly records = new Map<string, Written>();
  /** The committed ones, in order. */
  readonly transactions: Transaction[] = [];
  readonly schedules: Schedule[] = [];
  readonly deletions: Deletion[] = [];
  /** By queue and value. */
  readonly accepts = new Map<string, Map<string, Call>>();
  /** By user: what has shut out its first password, or taken its right. */
  readonly lockOuts = new Map<string, Call>();
  /** By id: from the time that it claims to when it was complete. */
  readonly backups = new Map<string, Span & { readonly isLoose: boolean }>();
  /** The wall clock, with fractions. */
  readonly nowMs: () => number;

  constructor(nowMs: () => number) {
    this.nowMs = nowMs;
  }

  begin(): Call {
    return { sentMs: this.nowMs(), knownMs: NEVER };
  }

  confirm(call: Call): void {
    call.knownMs = Math.min(call.knownMs, this.nowMs());
  }

  committed(topic: string): Written[] {
    return [...this.records.values()].filter((one) => one.topic === topic && one.knownMs < NEVER);
  }

  deletionOf({ topic, partition, offset }: Written): Call | undefined {
    return this.deletions.find(
      (one) => topic === ORDERS && one.partition === partition && offset < one.beforeOffset,
    );
  }

  /** The records in favour of which compaction may remove one. */
  successorsOf({ topic, key, offset }: Written): Written[] {
    if (topic !== PRICES) return [];
    return this.committed(topic).filter((one) => one.key === key && one.offset > offset);
  }

  /** The offsets that the group may have had. Undefined stands for none. */
  offsetsAt(partition: number, span: Span): (number | undefined)[] {
    const commits = this.transactions.filter(
      (one) => one.offsets.has(partition) && mayBeIn(one, span),
    );
    const offsets = [undefined, ...commits.map(({ offsets }) => offsets.get(partition))];
    return offsets.slice(commits.findLastIndex((one) => isSurelyIn(one, span)) + 1);
  }
}

export const describeRecord = ({ value, topic, partition, offset }: Written): string =>
  `${value} at offset ${offset} of ${topic}-${partition}`;

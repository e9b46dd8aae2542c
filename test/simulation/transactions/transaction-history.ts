export const LEDGER = 'ledger';
export const LEDGER_PARTITIONS = 3;
/** Pipelines copy the ledger here. */
export const COPIES = 'copies';
/** Compacted, with tombstones and markers that go soon. */
export const TABLE = 'balances';
/** Retention would delete its records long before most transactions end. */
export const ROLLING = 'rolling';

export interface Write {
  readonly topic: string;
  readonly partition: number;
  readonly key: string;
  /** In the ledger it is unique: the tag of the transaction, a space and a number. */
  readonly value: string | null;
}

export interface SentTransaction {
  readonly tag: string;
  readonly transactionalId: string;
  /** The offset of the input that it has processed. It commits the next one. */
  readonly input: number;
  readonly writes: readonly Write[];
  /** The producer has begun to ask for the commit. */
  isCommitAsked: boolean;
  /** What the producer was told. */
  told?: 'commit' | 'abort';
}

/** A batch of the ledger, as it is stored in the end. */
export interface StoredBatch {
  readonly offset: number;
  readonly producerId: number;
  readonly producerEpoch: number;
  readonly isTransactional: boolean;
  readonly values: readonly string[];
  readonly marker?: { readonly type: string; readonly coordinatorEpoch: number } | undefined;
}

export type OffsetValue = readonly [offset: number, value: string];

/** All committed records that a reader was given from `from` to `end`. */
export interface Reading {
  readonly reader: string;
  readonly partition: number;
  readonly from: number;
  end: number;
  readonly records: OffsetValue[];
}

/** What producers and readers have seen. */
export class TransactionHistory {
  readonly transactions = new Map<string, SentTransaction>();
  readonly readings: Reading[] = [];
  /** By partition. */
  ledger: (readonly StoredBatch[])[] | undefined;
  /** The committed values of the copies, by partition. */
  copies: (readonly string[])[] = [];
  /** The committed state of the table, by replica. */
  readonly tables = new Map<string, ReadonlyMap<string, string>>();
  /** The last stable offset of each input, by transactional id. */
  readonly inputs = new Map<string, number>();
  /** The same by the commits that producers have been told of. */
  readonly toldInputs = new Map<string, number>();
  /** What was wrong at the moment at which it was seen. */
  readonly findings: { readonly checker: string; readonly problem: string }[] = [];

  /** A reader of committed records has got a value. */
  read(reading: Reading, offset: number, value: string): void {
    reading.records.push([offset, value]);
    reading.end = offset + 1;
    if (this.transactions.get(tagOf(value))?.isCommitAsked === false)
      this.findings.push({
        checker: 'nothing is read before its commit',
        problem: `${reading.reader} has read ${value}`,
      });
  }
}

export const tagOf = (value: string): string => value.split(' ')[0]!;

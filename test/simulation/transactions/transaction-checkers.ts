import type { Violation } from '../checkers/all.ts';
import {
  LEDGER,
  type OffsetValue,
  type SentTransaction,
  type StoredBatch,
  TABLE,
  type TransactionHistory,
  tagOf,
} from './transaction-history.ts';

/** The records of one producer in one partition, up to its next marker. */
interface Part {
  readonly partition: number;
  readonly records: OffsetValue[];
  outcome?: string;
}

/** What the stored batches say, worked out without the code of the broker. */
interface Truth {
  readonly history: TransactionHistory;
  readonly ledger: readonly (readonly StoredBatch[])[];
  readonly parts: readonly Part[];
  readonly byTag: ReadonlyMap<string, readonly Part[]>;
  /** What readers of committed records must get, by partition. */
  readonly visible: readonly (readonly OffsetValue[])[];
  /** In the order of their inputs. */
  readonly committed: readonly SentTransaction[];
}

function truthOf(history: TransactionHistory, ledger: Truth['ledger']): Truth {
  const parts: Part[] = [];
  for (const [partition, batches] of ledger.entries()) {
    const open = new Map<number, Part>();
    for (const { offset, producerId, isTransactional, values, marker } of batches) {
      if (!isTransactional) continue;
      const part = open.get(producerId) ?? { partition, records: [] };
      if (marker !== undefined) {
        part.outcome = marker.type;
        open.delete(producerId);
        continue;
      }
      if (part.records.length === 0) parts.push(part);
      part.records.push(...values.map((value, at) => [offset + at, value] as const));
      open.set(producerId, part);
    }
  }
  const byTag = Map.groupBy(parts, ({ records }) => tagOf(records[0]![1]));
  const committed = [...history.transactions.values()]
    .filter(({ tag }) => byTag.get(tag)?.some(({ outcome }) => outcome === 'commit'))
    .sort((a, b) => a.input - b.input);
  const hidden = new Set(
    parts.flatMap(({ outcome, records }) =>
      outcome === 'commit' ? [] : records.map(([, value]) => value),
    ),
  );
  const visible = ledger.map((batches) =>
    batches.flatMap(({ offset, values }) =>
      values.flatMap((value, at) => (hidden.has(value) ? [] : [[offset + at, value] as const])),
    ),
  );
  return { history, ledger, parts, byTag, committed, visible };
}

const CHECKERS: Readonly<Record<string, (truth: Truth) => Iterable<string>>> = {
  *'no transaction hangs'({ parts }) {
    for (const { outcome, partition, records } of parts)
      if (outcome === undefined) yield `${records[0]} in partition ${partition} has no marker`;
  },

  *'a marker ends one transaction'({ parts }) {
    for (const { records } of parts)
      if (new Set(records.map(([, value]) => tagOf(value))).size > 1)
        yield `one marker ends ${records.join(', ')}`;
  },

  *'a transaction is whole'({ committed, byTag }) {
    for (const { tag, writes } of committed) {
      const sent = writes
        .filter(({ topic }) => topic === LEDGER)
        .toSorted((a, b) => a.partition - b.partition);
      const parts = byTag.get(tag)!;
      const stored = parts.flatMap(({ outcome, records }) =>
        records.map(([, value]) => `${value} ${outcome}`),
      );
      if (`${stored}` !== `${sent.map(({ value }) => `${value} commit`)}`)
        yield `${tag} is stored as ${stored}`;
    }
  },

  *'a producer is told the truth'({ history, committed }) {
    const tags = new Set(committed.map(({ tag }) => tag));
    for (const { tag, told, isCommitAsked } of history.transactions.values()) {
      if (told === 'commit' && !tags.has(tag)) yield `the commit of ${tag} is lost`;
      if ((told === 'abort' || !isCommitAsked) && tags.has(tag))
        yield `${tag} was to be aborted, and is committed`;
    }
  },

  *'each input is processed once'({ history, committed }) {
    for (const [id, end] of history.inputs) {
      const inputs = committed
        .filter(({ transactionalId }) => transactionalId === id)
        .map(({ input }) => input);
      if (`${inputs}` !== `${[...Array(end).keys()]}`)
        yield `${id} has committed offset ${end} and the inputs ${inputs}`;
    }
  },

  *'epochs never fall'({ ledger }) {
    for (const [partition, batches] of ledger.entries()) {
      const last = new Map<number, readonly [number, number]>();
      for (const { offset, producerId, producerEpoch, isTransactional, marker } of batches) {
        if (!isTransactional) continue;
        const [epoch, coordinator] = last.get(producerId) ?? [-1, -1];
        const now = [producerEpoch, marker?.coordinatorEpoch ?? coordinator] as const;
        if (now[0] < epoch || now[1] < coordinator)
          yield `offset ${offset} of partition ${partition} has ${now} after ${epoch},${coordinator}`;
        last.set(producerId, now);
      }
    }
  },

  *'readers get the committed records, and no others'({ history, visible }) {
    for (const { reader, partition, from, end, records } of history.readings) {
      const due = visible[partition]!.filter(([offset]) => offset >= from && offset < end);
      const at = [...Array(Math.max(due.length, records.length)).keys()].find(
        (each) => `${due[each]}` !== `${records[each]}`,
      );
      if (at !== undefined)
        yield `${reader} has read ${records[at]} in partition ${partition}, where ${due[at]} is next`;
    }
  },

  *'pipelines copy each record once'({ history, visible }) {
    for (const [partition, copies] of history.copies.entries()) {
      const due = visible[partition]!.map(([, value]) => value);
      const at = [...due, undefined].findIndex((value, index) => value !== copies[index]);
      if (at >= 0)
        yield `partition ${partition} of the copies has ${copies[at]} where ${due[at]} is next`;
    }
  },

  *'compaction keeps the committed state'({ history, committed }) {
    const due = new Map<string, string | null>();
    for (const { topic, key, value } of committed.flatMap(({ writes }) => writes))
      if (topic === TABLE) due.set(key, value);
    for (const [replica, table] of history.tables)
      for (const key of new Set([...due.keys(), ...table.keys()]))
        if (table.get(key) !== (due.get(key) ?? undefined))
          yield `${replica} has ${table.get(key)} for ${key}, not ${due.get(key)}`;
  },
};

export function transactionViolationsOf(history: TransactionHistory): Violation[] {
  if (history.ledger === undefined) return history.findings;
  const truth = truthOf(history, history.ledger);
  const found = Object.entries(CHECKERS).flatMap(([checker, check]) =>
    [...check(truth)].map((problem) => ({ checker, problem })),
  );
  return [...history.findings, ...found];
}

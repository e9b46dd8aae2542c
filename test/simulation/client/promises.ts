import { inspect, isDeepStrictEqual } from 'node:util';
import { inflateRawSync } from 'node:zlib';
import type { Violation } from '../checkers/all.ts';
import type {
  ClientHistory,
  Member,
  Passing,
  Place,
  Told,
  Work,
  Written,
} from './client-history.ts';
import type { ClientPlan } from './client-plan.ts';
import { losesRecords } from './writer.ts';

type Checker = (facts: Facts) => Iterable<string>;

const idOf = ({ name, offset }: Place): string => `${name}@${offset}`;

/** Reads the text of a commit as the manual of the format says, without the client's code. */
function passes({ offset, metadata }: Told, record: Place): boolean {
  const [, length = 0, form, list = ''] = /^varve:\d+\+(\d+)([-~])(.*)$/.exec(metadata) ?? [];
  const text = form === '~' ? `${inflateRawSync(Buffer.from(list, 'base64url'))}` : list;
  const gaps = text.split(',').map(Number);
  if (form === '~') for (let at = 1; at < gaps.length; at++) gaps[at] += gaps[at - 1];
  const distance = record.offset - offset;
  return distance < 0 || (distance < Number(length) && !gaps.includes(distance));
}

/** The history, with the look-ups that several checkers need. */
class Facts {
  readonly history: ClientHistory;
  readonly plan: ClientPlan;
  /** By record, in the order in which they began. */
  readonly works = new Map<string, Work[]>();
  /** Each acknowledged record with the first commit that has passed it. */
  readonly passed: { readonly record: Written; readonly commit: Told }[];

  constructor(history: ClientHistory, plan: ClientPlan) {
    this.history = history;
    this.plan = plan;
    for (const work of history.works) {
      for (const offset of work.offsets) {
        const id = idOf({ name: work.name, offset });
        this.works.set(id, [...(this.works.get(id) ?? []), work]);
      }
    }
    const commits = Map.groupBy(history.commits, ({ name }) => name);
    this.passed = history.written.flatMap((record) => {
      const commit = commits.get(record.name)?.find((each) => passes(each, record));
      return commit === undefined ? [] : { record, commit };
    });
  }

  isFinished(record: Place, at: number): boolean {
    return this.works.get(idOf(record))?.some(({ finishedAt }) => finishedAt < at) ?? false;
  }

  isRemoved(record: Place, at: number): boolean {
    if (losesRecords(record.name)) return !this.history.kept.get(record.name)?.has(record.offset);
    return covers(this.history.deletions, record, at);
  }

  /** The program has asked to pass it: by a call, by `onUnreadable`, or by `from`. */
  isWaived(record: Written, at: number): boolean {
    const { passings, grants, members } = this.history;
    const isSkipped =
      !record.isReadable && members.some(({ skips, createdAt }) => skips && createdAt < at);
    const isOld = this.plan.from === 'latest' && record.sentAt < (grants[0]?.at ?? at);
    return isSkipped || isOld || covers(passings, record, at);
  }

  isSettled(record: Written, at: number): boolean {
    return this.isFinished(record, at) || this.isWaived(record, at) || this.isRemoved(record, at);
  }
}

const covers = (ranges: readonly Passing[], { name, offset }: Place, before: number): boolean =>
  ranges.some(
    (range) =>
      range.name === name && range.offset <= offset && offset < range.end && range.at < before,
  );

/** The client has told it, or it has itself given cause, that records may come again. */
const mayRepeat = ({ isTroubled, warnings }: Member): boolean =>
  isTroubled ||
  warnings.some(({ text }) => /lost its partitions|could not be stored|stopped waiting/.test(text));

/** One checker for each promise of the client's manual that a history can show. */
const checkers: Readonly<Record<string, Checker>> = {
  *'the offset passes only what is finished, waived or gone'(facts) {
    for (const { record, commit } of facts.passed) {
      if (!facts.isSettled(record, commit.at))
        yield `${commit.member.id} has passed ${idOf(record)} with ${commit.offset} ${commit.metadata}`;
    }
  },

  *'the program hears of records that are gone'(facts) {
    for (const { record, commit } of facts.passed) {
      const { member, at, name } = commit;
      // Compaction leaves the newest record of a key, so it is no loss.
      if (losesRecords(name) || facts.isFinished(record, at) || facts.isWaived(record, at))
        continue;
      const grant = facts.history.grants.findLast(
        (each) => each.member === member && each.name === name && each.at < at,
      );
      const wasDue = grant !== undefined && grant.offset >= 0 && facts.isRemoved(record, at);
      const isTold = member.warnings.some(
        ({ text }) => text.includes('deleted') && text.includes(name),
      );
      if (wasDue && !isTold) yield `${member.id} has passed the deleted ${idOf(record)} in silence`;
    }
  },

  *'options mean the same in every way of reading'(facts) {
    const { history, plan } = facts;
    for (const { member, name, wasPaused, excess } of history.works) {
      if (wasPaused) yield `${member.id} has begun a record of ${name}, which is paused`;
      if (excess > 0) yield `${member.id} has run ${excess} more handlers than it may`;
    }
    for (const { record, commit } of plan.commit === 'manual' ? facts.passed : []) {
      const { at } = commit;
      if (
        covers(history.approvals, record, at) ||
        facts.isWaived(record, at) ||
        facts.isRemoved(record, at)
      )
        continue;
      yield `${commit.member.id} has passed ${idOf(record)} without a manual commit`;
    }
  },

  *'records of a key stay in order'(facts) {
    const lanes = Map.groupBy(facts.history.written, ({ name, key }) => `${name} ${key}`);
    for (const lane of lanes.values()) {
      for (const [at, record] of lane.sort((a, b) => a.offset - b.offset).entries()) {
        const work = facts.works.get(idOf(record))?.find(({ isOrdered }) => isOrdered);
        if (work === undefined) continue;
        const isOpen = (earlier: Written): boolean =>
          !work.offsets.includes(earlier.offset) && !facts.isSettled(earlier, work.beganAt);
        const open = lane.slice(0, at).find(isOpen);
        if (open !== undefined)
          yield `${work.member.id} has begun ${idOf(record)} before ${open.offset} was finished`;
      }
    }
  },

  *'nothing begins after stop, and close waits'({ history }) {
    for (const {
      member,
      name,
      offsets,
      beganAt,
      endedAt,
      hasCalledClose,
      signal,
    } of history.works) {
      const { id, stoppedAt, closed } = member;
      if (beganAt > stoppedAt) yield `${id} has begun ${name} ${offsets} after it was stopped`;
      if (closed === undefined || endedAt < closed.at || hasCalledClose) continue;
      if (closed.afterMs < closed.limitMs)
        yield `the close of ${id} has not waited for ${name} ${offsets}`;
      else if (signal?.aborted === false)
        yield `the close of ${id} has not aborted ${name} ${offsets}`;
    }
  },

  *'what is finished is not done again'({ works, history, plan }) {
    for (const [id, all] of plan.commit === 'auto' ? works : []) {
      for (const [at, again] of all.entries()) {
        const before = all[at - 1];
        if (before === undefined || history.moved.has(before.name) || before.hasCalledClose)
          continue;
        const isLeft =
          before.finishedAt === Number.POSITIVE_INFINITY && before.endedAt < again.beganAt;
        if (isLeft || mayRepeat(before.member) || mayRepeat(again.member)) continue;
        yield `${again.member.id} has begun ${id}, which ${before.member.id} had finished or still worked on`;
      }
    }
  },

  *'an unused member gives its partitions back'({ history }) {
    for (const { id, keptUnused } of history.members) {
      if (keptUnused > 0) yield `${id} has kept partitions long after its loop had ended`;
    }
  },

  *'the client returns to the event loop'({ history: { longestRangeMs } }) {
    if (longestRangeMs > 50) yield `a program has computed for ${longestRangeMs} ms without a turn`;
  },

  *'a group that begins at the end reads nothing older'({ history, plan, works }) {
    for (const record of plan.from === 'latest' ? history.written : []) {
      const isOld = record.storedAt < history.members[0]!.createdAt;
      if (isOld && works.has(idOf(record))) yield `${idOf(record)} was read`;
    }
  },

  *'nothing fails in silence'({ history }) {
    for (const { id, unheard } of history.members) {
      for (const { message } of unheard) yield `${id} has not heard of the error "${message}"`;
    }
  },

  *'a projection is whole'({ history: { table, projected } }) {
    if (!isDeepStrictEqual(projected, table))
      yield `it has ${inspect(projected, { breakLength: Infinity })}, not ${inspect(table, { breakLength: Infinity })}`;
  },

  *'the group catches up'(facts) {
    for (const record of facts.history.written) {
      if (!facts.isSettled(record, Number.POSITIVE_INFINITY))
        yield `${idOf(record)} was never finished`;
    }
  },
};

export function checkPromises(history: ClientHistory, plan: ClientPlan): Violation[] {
  const facts = new Facts(history, plan);
  const found = Object.entries(checkers).flatMap(([checker, check]) =>
    [...check(facts)].map((problem) => ({ checker, problem })),
  );
  return [...found, ...history.complaints];
}

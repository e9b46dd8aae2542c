import type {
  FailedJob,
  Record,
} from '../../../src/base/rpc/generated/varve/records/v1/records.ts';
import { Caller } from './caller.ts';
import type { Company, User } from './company.ts';
import type { Entry, Progress } from './model.ts';

/** A program that was started. */
export interface Running {
  readonly done: Promise<unknown>;
  close(): Promise<void>;
}

/** A caller of `Consume` or `Take`. */
export interface CallingMember {
  readonly user: User;
  readonly call: 'consume' | 'take';
  /** The fields that name its group or queue. */
  readonly subject: object;
  /** After these errors it begins again. */
  readonly refusals: readonly string[];
  /** Comes before the first attempt of each request for records. */
  onAsk?(): void;
  work(records: readonly Record[]): { readonly failed: FailedJob[]; readonly finished: Entry[] };
  /** Gets the finished entries when `leave` has confirmed them. */
  readonly progress: Progress;
}

const LEASE_MS = 1_000;

/** Starts the ordinary client, a caller, or both side by side. */
export function startMembers(
  company: Company,
  startClient: () => Running,
  member: CallingMember,
): Running {
  if (!company.drawsCaller()) return startClient();
  const all = [startCaller(company, member)];
  if (company.callers.chance(0.3)) all.push(startClient());
  return together(all);
}

export function together(all: readonly Running[]): Running {
  return {
    done: Promise.all(all.map(({ done }) => done)),
    async close() {
      await Promise.all(all.map((one) => one.close()));
    },
  };
}

/** It leaves or vanishes now and then, and begins again as a new member. */
function startCaller(company: Company, member: CallingMember): Running {
  const { callers } = company;
  const { user, call, subject, refusals } = member;
  const caller = new Caller(company, user);
  const leave = (last: object) =>
    new Caller(company, user).ask(call, { ...subject, ...last, leave: true }, 'UNKNOWN_MEMBER_ID');
  const live = async (): Promise<void> => {
    let last = { cursor: '', failed: [] as FailedJob[] };
    let finished: Entry[] = [];
    for (let staysOn = true; staysOn;) {
      member.onAsk?.();
      const terms = { limit: callers.pick([1, 3, 100]), waitMs: callers.pick([20, 500]) };
      const request = { ...subject, ...last, ...terms, leaseMs: LEASE_MS };
      const response = await caller.ask(call, request, ...refusals);
      if (response === undefined) break;
      const { cursor, warnings, jobs, records = jobs } = response;
      for (const warning of warnings) company.note(`call ${call} warns: ${warning}`);
      if (records.length > 0 && callers.chance(0.06))
        return company.count(`call ${call}: vanished`);
      const outcome = member.work(records);
      if (records.length > 0 && callers.chance(0.2))
        await caller.ask(
          call,
          { ...subject, cursor, extend: true },
          'UNKNOWN_MEMBER_ID',
          ...refusals,
        );
      last = { cursor, failed: outcome.failed };
      ({ finished } = outcome);
      staysOn = records.length === 0 || callers.chance(0.7);
    }
    if (last.cursor === '' || !(await leave(last))) return;
    company.count(`call ${call}: left`);
    for (const entry of finished) member.progress.finished.add(entry);
  };
  const done = (async () => {
    for (; !caller.isEnded; await company.pause(20)) await live();
  })();
  return {
    done,
    close() {
      caller.end();
      return done;
    },
  };
}

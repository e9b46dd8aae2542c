import type { Client } from '../../../src/client/api/client.ts';
import type { Plan, RestoreOptions } from '../../../src/features/backup/restore.ts';
import type { Company } from '../whole/company.ts';
import type { Ledger } from './ledger.ts';

/** A restore that has ended, as its checks get it. */
export interface Outcome {
  readonly company: Company;
  readonly ledger: Ledger;
  /** Of the cluster that was filled. */
  readonly client: Client;
  readonly options: RestoreOptions;
  readonly plan: Plan;
  /** What the last run has told before its first change. */
  readonly warnings: readonly string[];
  /** What an interrupted run has told. */
  readonly earlierWarnings: readonly string[];
  /** The ids of the backups that it could choose from. */
  readonly backups: readonly string[];
  /** Whether the cluster still had the original as a deleted topic. */
  readonly hasOriginal: boolean;
}

export function demand(
  { company, options }: Pick<Outcome, 'company' | 'options'>,
  checker: string,
  isSo: boolean,
  what: string,
): void {
  if (!isSo) company.report([{ checker, problem: `${what}, with ${JSON.stringify(options)}` }]);
}

/** Each harm that the checks can see, and the words of a warning that tells of it. */
export const IMPACTS = {
  'a loose cut': /does not show one moment/,
  'records after the backup': /lacks? what was written/,
  'deleted records': /no backup has|had been deleted before/,
  'revived records': /cannot tell if the deletion/,
  'compacted records': /compacted beyond that time/,
  'earlier records left out': /leaves out .* with a timestamp up to/,
  'later records kept': /keeps .* with a later timestamp/,
  'transactions left out': /transactions that were open/,
  'a group without offsets': /gets no offsets/,
  'a group that repeats': /goes back by|may have read after/,
  'repeated jobs': /repeats|may have finished after|also those that were finished/,
  'skipped jobs': /skips the/,
  'jobs of deleted records': /come back, but not as jobs/,
  'scheduled records left out': /leaves out .* scheduled record/,
  'scheduled records that come again': /overdue scheduled record/,
  'compacted schedules': /cannot tell what waited/,
  'a user of the file': /is removed|gets the password of the backup/,
};

export type Impact = keyof typeof IMPACTS;

/** One warning must tell of the harm, and name whom it hits. */
export const isWarned = ({ warnings }: Outcome, harm: Impact, name: string): boolean =>
  warnings.some((text) => text.includes(name) && IMPACTS[harm].test(text));

export function demandWarning(outcome: Outcome, harm: Impact, name: string, what: string): void {
  outcome.company.count(`warned of ${harm}`);
  demand(outcome, `a restore warns of ${harm}`, isWarned(outcome, harm, name), what);
}

/** Repeats a read until it is answered. */
export async function responseOf<T>(company: Company, read: () => Promise<T>): Promise<T> {
  let response!: T;
  await company.insist(async () => {
    response = await read();
  });
  return response;
}

import type { Clock, Timers } from '../../base/env/ports.ts';
import { BRIEFLY } from '../admin/briefly.ts';
import type { Admin } from '../api/admin.ts';
import { argumentError } from '../errors.ts';
import { offsetIn } from './checkpoints.ts';
import type { Stored } from './fenced-store.ts';

const CHECK_MS = 10_000;
/** A deposed instance's report may come late, but `LagReport` corrects it within this time. */
const BEHIND_MS = 40_000;

export interface SharedDatabaseDeps {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly timers: Timers;
  readonly admin: Admin;
  readonly group: string;
  readonly signal: AbortSignal;
  load(): Promise<Stored>;
  /** Whether this instance is a standby whose rows the application takes for current. */
  isTrusted(): boolean;
  fail(error: Error): void;
}

/**
 * Fails a standby whose database is not that of the active instance, as its rows would stand still.
 * The group's offsets follow that instance's commits, so they do not stay beyond a shared checkpoint.
 */
export function watchSharedDatabase(deps: SharedDatabaseDeps): void {
  const { clock, timers, admin, group, signal } = deps;
  let behind: { readonly text: string; readonly sinceMs: number } | undefined;
  const check = async (): Promise<void> => {
    const before = behind;
    behind = undefined;
    if (signal.aborted || !deps.isTrusted()) return;
    const { partitions } = await admin.describeGroup(group, { ...BRIEFLY, signal });
    const { text, checkpoint } = await deps.load();
    if (!partitions.some((each) => each.offset > (offsetIn(checkpoint, each) ?? each.offset)))
      return;
    behind = before?.text === text ? before : { text, sinceMs: clock.monotonicMs() };
    if (clock.monotonicMs() - behind.sinceMs >= BEHIND_MS)
      deps.fail(
        argumentError(
          `the active instance of group ${group} writes to another database, so these rows stand still; give each database its own \`name\``,
        ),
      );
  };
  const checkLater = (): void => {
    if (signal.aborted) return;
    // The next check makes up for one that fails.
    timers.after(CHECK_MS, () => void check().then(checkLater, checkLater)).unref();
  };
  checkLater();
}

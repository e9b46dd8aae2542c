import type { Timers } from '../../env/ports.ts';
import { BRIEFLY } from '../admin/briefly.ts';
import type { Admin } from '../api/admin.ts';
import { argumentError } from '../errors.ts';
import type { Stored } from './fenced-store.ts';
import { offsetIn } from './replay.ts';

export interface SharedDatabaseDeps {
  readonly timers: Timers;
  readonly admin: Admin;
  readonly group: string;
  readonly intervalMs: number;
  readonly signal: AbortSignal;
  load(): Promise<Stored>;
  /** Whether this instance is a standby whose rows the application takes for current. */
  isTrusted(): boolean;
  fail(error: Error): void;
}

/**
 * Fails a standby whose database is not that of the active instance, as its rows would stand still.
 * The group's offsets follow that instance's commits, so they never rise beyond a shared checkpoint.
 */
export function watchSharedDatabase(deps: SharedDatabaseDeps): void {
  const { timers, admin, group, intervalMs, signal } = deps;
  let before: { readonly text: string; readonly lead: number } | undefined;
  const check = async (): Promise<void> => {
    const last = before;
    before = undefined;
    if (signal.aborted || !deps.isTrusted()) return;
    const { partitions } = await admin.describeGroup(group, { ...BRIEFLY, signal });
    const { text, checkpoint } = await deps.load();
    if (checkpoint === undefined) return;
    const lead = partitions.reduce(
      (sum, each) => sum + Math.max(0, each.offset - (offsetIn(checkpoint, each) ?? 0)),
      0,
    );
    before = { text, lead };
    // During a rebuild the offsets may still be ahead, but they do not rise.
    if (last?.text === text && lead > last.lead)
      deps.fail(
        argumentError(
          `the active instance of group ${group} writes to another database, so these rows stand still; give each database its own \`name\``,
        ),
      );
  };
  const checkLater = (): void => {
    if (signal.aborted) return;
    // The next check makes up for one that fails.
    timers.after(intervalMs, () => void check().then(checkLater, checkLater)).unref();
  };
  checkLater();
}

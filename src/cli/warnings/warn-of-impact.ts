import type { RevokeOptions } from '../../client/api/admin-access.ts';
import type { Admin } from '../../client/main.ts';
import { endOfHoldText } from '../../client/warnings.ts';
import { delay } from '../../env/abortable.ts';
import { printable } from '../../model/printable.ts';
import type { Asking } from '../../operations/assess-impact.ts';
import type { Impact } from '../../operations/impact.ts';
import type { CommandContext } from '../command-context.ts';

const PAUSE_MS = 5_000;

export interface ImpactOptions {
  readonly yes?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
}

export const askingOf = (admin: Admin, { env, signal }: CommandContext): Asking => ({
  admin,
  nowMs: env.clock.wallMs(),
  signal,
});

/**
 * Prints the warnings, and gives a person the time to press Ctrl-C. It never reads a response, so
 * scripts keep working.
 *
 * @returns the field that the command adds to its JSON
 */
export async function warnOfImpact(
  impacts: readonly Impact[],
  options: ImpactOptions,
  context: CommandContext,
): Promise<{ readonly warnings?: readonly string[] }> {
  if (impacts.length === 0) return {};
  const warnings = impacts.map(({ text }) => text);
  for (const text of warnings) context.errors.tell(`warning: ${printable(text)}\n`);
  await pauseForCtrlC(options, context);
  return { warnings };
}

/** The options of a call that takes rights away. */
export const revokeOptions = (options: ImpactOptions, context: CommandContext): RevokeOptions => ({
  signal: context.signal,
  onHoldsEnd: (holds) =>
    warnOfImpact(
      holds.map((hold) => ({ text: endOfHoldText(hold), deletes: true })),
      options,
      context,
    ),
});

export async function pauseForCtrlC(
  { yes, dryRun }: ImpactOptions,
  { errors, env, signal }: CommandContext,
): Promise<void> {
  if (!errors.isTerminal || yes || dryRun) return;
  errors.tell(`going on in ${PAUSE_MS / 1000} s; Ctrl-C stops it, and --yes skips this wait\n`);
  await delay(PAUSE_MS, env.timers, signal);
}

import type { RevokeOptions } from '../client/api/admin-access.ts';
import type { Admin } from '../client/main.ts';
import { endOfHoldText } from '../client/warnings.ts';
import { delay } from '../env/abortable.ts';
import { printable } from '../model/printable.ts';
import type { Harm } from '../operations/harm.ts';
import type { Asking } from '../operations/harm-survey.ts';
import type { CommandContext } from './command-context.ts';

const PAUSE_MS = 5_000;

export interface HarmOptions {
  readonly yes?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
}

export const askingOf = (admin: Admin, { env, signal }: CommandContext): Asking => ({
  admin,
  nowMs: env.clock.wallMs(),
  signal,
});

/**
 * Prints the warnings, and gives a person the time to press Ctrl-C. It never reads an answer, so
 * scripts keep working.
 *
 * @returns the field that the command adds to its JSON
 */
export async function warnOfHarm(
  harms: readonly Harm[],
  options: HarmOptions,
  context: CommandContext,
): Promise<{ readonly warnings?: readonly string[] }> {
  if (harms.length === 0) return {};
  const warnings = harms.map(({ text }) => text);
  for (const text of warnings) context.errors.tell(`warning: ${printable(text)}\n`);
  await pauseForCtrlC(options, context);
  return { warnings };
}

/** The options of a call that takes rights away. */
export const revokeOptions = (options: HarmOptions, context: CommandContext): RevokeOptions => ({
  signal: context.signal,
  onHoldsEnd: (holds) =>
    warnOfHarm(
      holds.map((hold) => ({ text: endOfHoldText(hold), deletes: true })),
      options,
      context,
    ),
});

export async function pauseForCtrlC(
  { yes, dryRun }: HarmOptions,
  { errors, env, signal }: CommandContext,
): Promise<void> {
  if (!errors.isTerminal || yes || dryRun) return;
  errors.tell(`going on in ${PAUSE_MS / 1000} s; Ctrl-C stops it, and --yes skips this wait\n`);
  await delay(PAUSE_MS, env.timers, signal);
}

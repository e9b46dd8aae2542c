import { printable } from '../../base/model/printable.ts';
import type { Admin } from '../../client/main.ts';
import type { Asking } from '../../tools/operations/assess-impact.ts';
import { hasLoss, type Impact } from '../../tools/operations/impact.ts';
import type { CommandContext } from '../command-context.ts';
import { askAtTerminal, confirm, type ImpactOptions } from './confirm.ts';

export const askingOf = (admin: Admin, { env, signal }: CommandContext): Asking => ({
  admin,
  nowMs: env.clock.wallMs(),
  signal,
});

/**
 * Prints the warnings. A terminal then asks. A script goes on, unless a loss needs `--yes`.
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
  if (!options.dryRun) await (hasLoss(impacts) ? confirm : askAtTerminal)(options, context);
  return { warnings };
}

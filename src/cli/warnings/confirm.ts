import { orAbort } from '../../base/env/abortable.ts';
import { lossIn } from '../../base/model/confirmation.ts';
import { printable } from '../../base/model/printable.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';

export interface ImpactOptions {
  readonly yes?: boolean | undefined;
  readonly dryRun?: boolean | undefined;
}

const isInteractive = ({ input, errors }: CommandContext): boolean =>
  errors.isTerminal && (input as { isTTY?: boolean }).isTTY === true;

/**
 * Demands `--yes` for a loss that has been printed. A terminal asks instead.
 *
 * @throws CommandError
 */
export async function confirm({ yes }: ImpactOptions, context: CommandContext): Promise<void> {
  if (yes || (isInteractive(context) && (await agrees(context)))) return;
  throw new CommandError(ExitCode.refused, 'nothing was changed; add --yes to do it anyway');
}

/** Like `confirm`, but a script goes on. */
export async function askAtTerminal(
  options: ImpactOptions,
  context: CommandContext,
): Promise<void> {
  if (isInteractive(context)) await confirm(options, context);
}

async function agrees({ input, errors, signal }: CommandContext): Promise<boolean> {
  errors.tell('go on? [y/N] ');
  // A terminal hands over one line at a time.
  const reading = input[Symbol.asyncIterator]().next();
  const { value = '' } = await orAbort(reading, signal).finally(() => input.destroy());
  return /^y(es)?$/i.test(`${value}`.trim());
}

/** Makes a change that the cluster may refuse until it is confirmed. */
export async function confirming<T>(
  options: ImpactOptions,
  context: CommandContext,
  change: (force: boolean) => Promise<T>,
): Promise<T> {
  try {
    return await change(options.yes ?? false);
  } catch (error) {
    const loss = lossIn(error);
    if (loss === undefined) throw error;
    context.errors.tell(`warning: ${printable(loss)}\n`);
    await confirm(options, context);
    return await change(true);
  }
}

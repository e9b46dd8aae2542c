import { type Command, Option } from 'commander';
import { addAdminOptions } from '../arguments/declare.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';

const HELP = `
Examples:
  varve apply --print --prefix shop. > varve.yaml
  varve apply varve.yaml --dry-run
  varve apply varve.yaml --prune`;

export function addApply(program: Command, context: CommandContext): void {
  const apply = program
    .command('apply')
    .description('make topics, stores, tables, queues, ACLs and quotas match a file')
    .argument('[FILE]', 'YAML or JSON; - for standard input')
    .option('--dry-run', `only print the plan; exit with ${ExitCode.drift} if it has changes`)
    .option('--prune', 'also remove what the file lacks, within its prefixes')
    .option('--yes', 'apply a plan that has warnings')
    .addOption(
      new Option('--print', 'print the cluster as such a file').conflicts([
        'dryRun',
        'prune',
        'yes',
      ]),
    )
    .option('--prefix <TEXT...>', 'with --print: only the names that begin so')
    .addHelpText('after', HELP);
  addAdminOptions(apply).action(async (file, options) => {
    if (options.print ? file !== undefined : file === undefined || options.prefix !== undefined)
      throw new CommandError(ExitCode.usage, 'give either a FILE, or --print with any --prefix');
    const { applyFile, printCluster } = await import('./lazy/apply.ts');
    if (file === undefined) await printCluster(options.prefix ?? [], options, context);
    else await applyFile(file, options, context);
  });
}

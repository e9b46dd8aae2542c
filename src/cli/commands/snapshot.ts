import type { Command } from 'commander';
import { addNoun } from '../arguments/declare.ts';
import type { CommandContext } from '../command-context.ts';

export function addSnapshot(program: Command, context: CommandContext): void {
  addNoun(program, 'snapshot', 'look into the metadata of a node that is stopped')
    .command('dump')
    .description('show what the snapshot of the metadata holds, a record a line')
    .argument('<DIR>', 'data directory of the node')
    .option('--log', 'show the entries behind the snapshot, too')
    .option('--json', 'print a line of JSON for each')
    .action(async (path, options) => {
      const { dumpSnapshot } = await import('./lazy/snapshot-dump.ts');
      await dumpSnapshot(path, options, context);
    });
}

import type { Command } from 'commander';
import type { CommandContext } from './command-context.ts';
import { addConnection, addGroup } from './command-groups.ts';
import type { TransactionAbortOptions, TransactionListOptions } from './commands/transaction.ts';
import { someText, wholeNumber } from './option-values.ts';
import type { AdminOptions } from './with-admin.ts';

const ABORT_HELP = `
With an ID, the coordinator aborts the whole transaction, as its time-out would.
The other form is only for a transaction that \`varve transaction list\` shows as hanging.

Examples:
  varve transaction abort billing-1
  varve transaction abort --topic orders --partition 3 --producer-id 4001`;

export function addTransaction(program: Command, context: CommandContext): void {
  const transaction = addGroup(program, 'transaction', 'show and abort open transactions');
  const list = transaction
    .command('list')
    .description('list the open transactions, the oldest first, and find those that hang')
    .option('--all', 'also the transactional ids that have none open')
    .option('--json', 'print JSON');
  addConnection(list).action(async (options: TransactionListOptions) => {
    const { listTransactions } = await import('./commands/transaction.ts');
    await listTransactions(options, context);
  });
  const describe = transaction
    .command('describe')
    .description('show the state of a transactional id, and where it holds readers back')
    .argument('<ID>')
    .option('--json', 'print JSON');
  addConnection(describe).action(async (id: string, options: AdminOptions) => {
    const { describeTransaction } = await import('./commands/transaction.ts');
    await describeTransaction(id, options, context);
  });
  const abort = transaction
    .command('abort')
    .description('abort the open transaction of an id, or one that hangs in a partition')
    .argument('[ID]')
    .option('--topic <TOPIC>', 'where it hangs', someText)
    .option('--partition <N>', 'where it hangs', wholeNumber(0))
    .option('--producer-id <N>', 'whose it is', wholeNumber(0, Number.MAX_SAFE_INTEGER))
    .option('--json', 'print JSON')
    .addHelpText('after', ABORT_HELP);
  addConnection(abort).action(async (id: string | undefined, options: TransactionAbortOptions) => {
    const { abortTransaction } = await import('./commands/transaction.ts');
    await abortTransaction(id, options, context);
  });
}

import type { Command } from 'commander';
import { partitionName } from '../../base/model/ids.ts';
import { printable } from '../../base/model/printable.ts';
import {
  hangingIn,
  type StrayTransaction,
  scanTransactions,
} from '../../client/admin/transaction-scan.ts';
import type { Admin, CallOptions, TransactionListing } from '../../client/main.ts';
import { addAdminAction, addAdminOptions, addNoun } from '../arguments/declare.ts';
import { anyNumber, someText, wholeNumber } from '../arguments/option-values.ts';
import { withClient } from '../cluster/connection.ts';
import { printResult, withAdmin } from '../cluster/with-admin.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { formatColumns } from '../output/columns.ts';
import { throwIfAnyFailed } from '../output/outcomes.ts';
import { formatAge } from '../output/progress.ts';

const HEAD = ['ID', 'STATE', 'AGE', 'TIME-OUT', 'PARTITIONS', 'PRODUCER', 'COORDINATOR'];
const STRAY_HEAD = ['TOPIC', 'PARTITION', 'STATE', 'AGE', 'FIRST-OFFSET', 'PRODUCER'];

const ABORT_HELP = `
With an ID, the coordinator aborts the whole transaction, as its time-out would.
The other form is only for a transaction that \`varve transaction list\` shows as hanging.

Examples:
  varve transaction abort billing-1
  varve transaction abort --topic orders --partition 3 --producer-id 4001`;

export function addTransaction(program: Command, context: CommandContext): void {
  const noun = addNoun(program, 'transaction', 'show and abort open transactions');
  const list = noun
    .command('list')
    .description('list the open transactions, the oldest first, and find those that hang')
    .option('--all', 'also the transactional ids that have none open');
  // Shows what the coordinators have open, and then what only partitions have.
  addAdminOptions(list).action((options) =>
    withClient(context, options, async (client) => {
      const { errors: told, signal, env } = context;
      const admin = client.admin();
      const survey = await scanTransactions(admin, env.clock.wallMs(), { signal });
      const { coordinated, stray, doubt } = survey;
      const shown = new Set(coordinated.map(({ transactionalId }) => transactionalId));
      const all = options.all ? await admin.listTransactions({ signal }) : undefined;
      const errors = survey.errors.length > 0 ? survey.errors : (all?.errors ?? []);
      const idle = (all?.transactions ?? [])
        .filter(({ transactionalId }) => !shown.has(transactionalId))
        .map((each) => ({ ...each, ageMs: null, partitions: [], isOverdue: false }));
      const transactions = [...coordinated, ...idle];
      const rows = transactions.map((each) => [
        each.transactionalId,
        each.isOverdue ? `${each.state},overdue` : each.state,
        each.ageMs === null ? '-' : formatAge(each.ageMs),
        formatAge(each.timeoutMs),
        each.partitions.length,
        each.producerId,
        each.coordinatorId,
      ]);
      const text = formatColumns(HEAD, rows) + formatStray(stray);
      await printResult(context, options, { json: { transactions, stray }, text });
      if (doubt !== '')
        told.tell(`warning: it is not known whether transactions hang: ${printable(doubt)}\n`);
      throwIfAnyFailed(
        errors.map((error) => ({ error })),
        told,
      );
    }),
  );

  const describe = noun
    .command('describe')
    .description('show the state of a transactional id, and where it holds readers back')
    .argument('<ID>');
  addAdminAction(describe, context, async (admin, call, id) => {
    const described = await admin.describeTransaction(id, call);
    const { state, producerId, producerEpoch, timeoutMs, startedMs, coordinatorId } = described;
    const open = described.partitions.length === 0 ? [] : await openOf(admin, described, call);
    const offsets = new Map(open.map((each) => [partitionName(each), each.firstOffset]));
    const partitions = described.partitions.map((each) => ({
      ...each,
      firstOffset: offsets.get(partitionName(each)) ?? null,
    }));
    const rows = partitions.map((each) => [each.topic, each.partition, each.firstOffset ?? '-']);
    const text = [
      `${printable(id)}: ${state}, producer ${producerId} in epoch ${producerEpoch}, time-out ${formatAge(timeoutMs)}, coordinator ${coordinatorId}\n`,
      startedMs < 0 ? '' : `its last transaction began at ${new Date(startedMs).toISOString()}\n`,
      rows.length === 0 ? '' : `\n${formatColumns(['TOPIC', 'PARTITION', 'FIRST-OFFSET'], rows)}`,
    ];
    return { json: { ...described, partitions }, text: text.join('') };
  });

  const abort = noun
    .command('abort')
    .description('abort the open transaction of an id, or one that hangs in a partition')
    .argument('[ID]')
    .option('--topic <TOPIC>', 'where it hangs', someText)
    .option('--partition <N>', 'where it hangs', wholeNumber(0))
    .option('--producer-id <N>', 'whose it is', anyNumber)
    .addHelpText('after', ABORT_HELP);
  addAdminOptions(abort).action(async (id, options) => {
    const { topic, partition, producerId } = options;
    if (id !== undefined && (topic ?? partition ?? producerId) === undefined)
      return await withAdmin(context, options, (admin, call) => abortById(admin, id, call));
    const isWhole = topic !== undefined && partition !== undefined && producerId !== undefined;
    if (id !== undefined || !isWhole) {
      const detail = 'give either a transactional id, or --topic, --partition and --producer-id';
      throw new CommandError(ExitCode.usage, detail);
    }
    await withAdmin(context, options, async (admin, call) => {
      const survey = await scanTransactions(admin, context.env.clock.wallMs(), call);
      const hanging = hangingIn(survey, { topic, partition, producerId });
      await admin.abortHangingTransaction(hanging, call);
      return {
        json: { ...hanging, aborted: true },
        text: `aborted the records of producer ${producerId} in ${partitionName(hanging)} from offset ${hanging.firstOffset} on; other partitions are unchanged\n`,
      };
    });
  });
}

function formatStray(stray: readonly StrayTransaction[]): string {
  if (stray.length === 0) return '';
  const rows = stray.map((each) => [
    each.topic,
    each.partition,
    each.isHanging ? 'hanging' : 'unknown',
    formatAge(each.ageMs),
    each.firstOffset,
    each.producerId,
  ]);
  const commands = stray
    .filter(({ isHanging }) => isHanging)
    .map(
      ({ topic, partition, producerId }) =>
        `  varve transaction abort --topic ${topic} --partition ${partition} --producer-id ${producerId}\n`,
    );
  const advice =
    commands.length === 0
      ? ''
      : `\nNo coordinator will end these, so readers of committed records wait. To abort them:\n${commands.join('')}`;
  return `\n${formatColumns(STRAY_HEAD, rows)}${advice}`;
}

async function openOf(admin: Admin, { producerId }: TransactionListing, call: CallOptions) {
  const { transactions } = await admin.listOpenTransactions(call);
  return transactions.filter((each) => each.producerId === producerId);
}

async function abortById(admin: Admin, transactionalId: string, call: CallOptions) {
  const aborted = await admin.abortTransaction(transactionalId, call);
  const json = { transactionalId, aborted };
  const name = printable(transactionalId);
  if (aborted) return { json, text: `aborted the transaction of ${name}\n` };
  const { state } = await admin.describeTransaction(transactionalId, call);
  return { json, text: `${name} had no transaction to abort; its state is ${state}\n` };
}

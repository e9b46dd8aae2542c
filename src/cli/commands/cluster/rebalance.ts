import type { Command } from 'commander';
import { counted, sizeText } from '../../../base/model/quantities.ts';
import { describesAll } from '../../../client/admin/describes-all.ts';
import { outcomesOf } from '../../../client/admin/failed-items.ts';
import {
  isMovingOnRequest,
  type ListedPartition,
  listPartitions,
  targetIdsOf,
} from '../../../client/admin/partitions.ts';
import type { Admin, RebalancePlan } from '../../../client/main.ts';
import { BALANCING_ENDED, endBalancing } from '../../../tools/operations/automatic-repair.ts';
import {
  copiedBytesOf,
  loadCells,
  MOVE_RATE_KEY,
  moveRows,
} from '../../../tools/operations/rebalance-text.ts';
import { validated } from '../../../tools/operations/validation.ts';
import { addAdminOptions } from '../../arguments/declare.ts';
import { awaiting, type Move, untilMoved } from '../../cluster/until-moved.ts';
import { type CommandResult, withAdmin } from '../../cluster/with-admin.ts';
import type { CommandContext } from '../../command-context.ts';
import { CommandError, ExitCode } from '../../exit-code.ts';
import { formatColumns } from '../../output/columns.ts';
import { throwIfAnyFailed } from '../../output/outcomes.ts';
import { warnOfImpact } from '../../warnings/warn-of-impact.ts';

/** `--json` has all. */
const MAX_SHOWN_MOVES = 100;

export function addRebalance(noun: Command, context: CommandContext): void {
  const rebalance = noun
    .command('rebalance')
    .description('move partitions so that brokers have even replicas, leaders and bytes')
    .option('--dry-run', 'only show the plan')
    .option(
      '--rate <BYTES>',
      'most that a broker sends in a second for moves, from now on; 0 for no limit',
    )
    .option('--no-wait', 'end when the moves have begun')
    .option('--yes', 'confirm moves that overfill a disk, or go to a node without the bucket')
    .option('--cancel', 'take back all moves that are not finished, and end automatic balancing');
  // The controller carries out the moves, also if this command ends.
  addAdminOptions(rebalance).action(async (options) => {
    const { rate, dryRun = false, wait, json } = options;
    const { output, errors } = context;
    if (options.cancel && (rate !== undefined || dryRun))
      throw new CommandError(ExitCode.usage, '--cancel goes with neither --rate nor --dry-run');
    await withAdmin(context, options, async (admin, { signal }) => {
      if (options.cancel) return await cancel(admin, context);
      const setRate = async (validateOnly: boolean): Promise<void> => {
        if (rate !== undefined)
          await admin.alterBrokerConfigs(
            { set: { [MOVE_RATE_KEY]: rate } },
            { signal, validateOnly },
          );
      };
      await setRate(true);
      if (!(await describesAll(admin, 'topic', { signal })))
        errors.tell('note: the plan leaves out topics that you may not describe\n');
      const begun = dryRun
        ? []
        : (await listPartitions(admin, { signal })).filter(isMovingOnRequest);
      if (begun.length > 0) {
        await setRate(false);
        if (wait) await follow(admin, begun.map(moveOf), context);
      }
      const plan = await admin.planRebalance({ signal });
      if (!json) await output.write(planText(plan));
      const isToMove = plan.moves.length > 0 && !dryRun;
      const begin = (validateOnly: boolean, force: boolean) =>
        outcomesOf(admin.rebalance(plan, { signal, validateOnly, force }));
      // A dry run needs no right to move anything.
      const checked = isToMove ? await validated((force) => begin(true, force)) : undefined;
      await warnOfImpact(checked?.losses ?? [], options, context);
      if (!dryRun) await setRate(false);
      if (isToMove) {
        throwIfAnyFailed(await begin(false, options.yes || checked!.force), errors);
        if (wait) await follow(admin, plan.moves, context);
      }
      // Otherwise the controller does this at its next check.
      if (wait && !dryRun) await electOrNote(admin, context);
      const end = wait ? 'all moves are done\n' : 'the moves have begun\n';
      return { json: plan, text: isToMove ? end : '' };
    });
  });
}

async function electOrNote(admin: Admin, { errors, signal }: CommandContext): Promise<void> {
  const failed = (await admin.electLeaders([], { signal })).filter(({ error }) => error);
  if (failed.length === 0) return;
  errors.tell(
    `note: the preferred leader does not lead yet in ${counted(failed.length, 'partition')}. "varve partition elect" tries again, and says why\n`,
  );
}

const moveOf = (partition: ListedPartition): Move => ({
  ...partition,
  replicaIds: targetIdsOf(partition),
});

async function follow(
  admin: Admin,
  moves: readonly Move[],
  context: CommandContext,
): Promise<void> {
  const { entries } = await admin.describeBrokerConfigs({ signal: context.signal });
  const rate = Number(entries.find(({ name }) => name === MOVE_RATE_KEY)?.value ?? 0);
  if (rate > 0)
    context.errors.tell(
      `each broker sends at most ${sizeText(rate)} a second (${MOVE_RATE_KEY})\n`,
    );
  context.errors.tell(
    'the moves go on after Ctrl-C; "varve cluster rebalance --cancel" ends them\n',
  );
  const tell = (left: number, progress: string): string =>
    `${counted(left, 'partition')} still moving${progress}`;
  await untilMoved(admin, awaiting(moves), tell, context);
}

function planText(plan: RebalancePlan): string {
  const { moves, brokers } = plan;
  const loads = brokers.map((broker) => {
    const [name, ...changes] = loadCells(broker, ' -> ');
    return [name, broker.rack || '-', ...changes];
  });
  const table = formatColumns(['BROKER', 'RACK', 'REPLICAS', 'LEADERS', 'SIZE'], loads);
  if (moves.length === 0) return `${table}\nno move would make the brokers more even\n`;
  const rows = moveRows(plan, MAX_SHOWN_MOVES, ',');
  const more = moves.length - rows.length;
  return [
    formatColumns(['PARTITION', 'FROM', 'TO', 'COPIES'], rows),
    more > 0 ? `and ${counted(more, 'smaller one')}; --json lists all\n` : '',
    `\n${table}\nthe plan changes ${counted(moves.length, 'partition')} and copies ${sizeText(copiedBytesOf(plan))}\n`,
  ].join('');
}

async function cancel(admin: Admin, { errors, signal }: CommandContext): Promise<CommandResult> {
  if (await endBalancing(admin, { signal })) errors.tell(`note: ${BALANCING_ENDED}\n`);
  const cancelled = await outcomesOf(admin.cancelMoves({ signal }));
  throwIfAnyFailed(cancelled, errors);
  return {
    json: { cancelled: cancelled.map(({ topic, partition }) => ({ topic, partition })) },
    text: `cancelled ${counted(cancelled.length, 'move')}; finished ones stay\n`,
  };
}

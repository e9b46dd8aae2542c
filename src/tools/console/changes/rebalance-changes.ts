import * as v from 'valibot';
import { counted, sizeText } from '../../../base/model/quantities.ts';
import { describesAll } from '../../../client/admin/describes-all.ts';
import { BALANCING_ENDED, endBalancing } from '../../operations/automatic-repair.ts';
import {
  copiedBytesOf,
  loadCells,
  MOVE_RATE_KEY,
  moveRows,
} from '../../operations/rebalance-text.ts';
import { withUnit } from '../../operations/setting-text.ts';
import { validated } from '../../operations/validation.ts';
import type { RebalanceChange } from '../api.ts';
import { text } from '../inputs.ts';
import { Refusal } from '../refusal.ts';
import { type Change, change, DRY_RUN, warningsOf } from './change.ts';

const MOVES_SHOWN = 500;

export const rebalanceChanges: Readonly<Record<RebalanceChange, Change>> = {
  rebalance: change({ rate: v.optional(text(1, 64)) }, async ({ rate }, { admin, polling }) => {
    // A visitor without the right learns that before the plan is made.
    await admin.reassignPartitions({}, DRY_RUN);
    const limit = rate === undefined ? undefined : { set: { [MOVE_RATE_KEY]: rate } };
    if (limit !== undefined) await admin.alterBrokerConfigs(limit, DRY_RUN);
    const plan = await admin.planRebalance();
    const { moves } = plan;
    if (moves.length === 0) throw new Refusal(409, 'no move would make the brokers more even');
    const { losses, force } = await validated((confirmed) =>
      admin.rebalance(plan, { ...DRY_RUN, force: confirmed }),
    );
    const { warnings = [], ...typed } = warningsOf(losses, 'move');
    const limiting =
      rate === undefined
        ? ''
        : ` Sets ${MOVE_RATE_KEY} to ${withUnit(MOVE_RATE_KEY, rate)}, also for later moves.`;
    const cut = moves.length > MOVES_SHOWN ? ` The list has the largest ${MOVES_SHOWN}.` : '';
    return {
      summary: `Changes ${counted(moves.length, 'partition')} and copies ${sizeText(copiedBytesOf(plan))}, while clients go on.${limiting}${cut}`,
      ...typed,
      warnings: (await describesAll(polling, 'topic'))
        ? warnings
        : [...warnings, 'The plan leaves out the topics that you may not see.'],
      table: [
        ['Broker', 'Replicas', 'Leaders', 'Size'],
        ...plan.brokers.map((broker) => loadCells(broker, ' → ')),
      ],
      details: [['Partition', 'From', 'To', 'Copies'], ...moveRows(plan, MOVES_SHOWN, ', ')],
      async apply() {
        if (limit !== undefined) await admin.alterBrokerConfigs(limit);
        const begun = await admin.rebalance(plan, { force });
        return `Began to move ${counted(begun.length, 'partition')}.`;
      },
    };
  }),

  cancelMoves: change({}, async (_, { admin }) => {
    await admin.reassignPartitions({}, DRY_RUN);
    return {
      summary:
        'Takes back all unfinished moves, whoever has begun them, and ends automatic balancing. Finished moves stay.',
      apply: async () => {
        const note = (await endBalancing(admin)) ? ` ${BALANCING_ENDED}.` : '';
        return `Cancelled ${counted((await admin.cancelMoves()).length, 'move')}.${note}`;
      },
    };
  }),
};

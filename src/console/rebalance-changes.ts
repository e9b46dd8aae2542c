import * as v from 'valibot';
import { seesAll } from '../client/admin/harm-survey.ts';
import type { BrokerLoad, RebalancePlan } from '../client/admin/rebalance-plan.ts';
import { partitionName } from '../model/ids.ts';
import { counted, sizeText } from '../model/quantities.ts';
import type { Cells, RebalanceChange } from './api.ts';
import { type Change, change, DRY_RUN, succeeded } from './change.ts';
import { text } from './inputs.ts';
import { Refusal } from './refusal.ts';

const RATE_KEY = 'reassignment.throttled.rate';
const MOVES_SHOWN = 500;

export const rebalanceChanges: Readonly<Record<RebalanceChange, Change>> = {
  rebalance: change({ rate: v.optional(text(1, 64)) }, async ({ rate }, { admin, asking }) => {
    // A visitor without the right learns that before the plan is made.
    await admin.reassignPartitions({}, DRY_RUN);
    const limit = rate === undefined ? undefined : { set: { [RATE_KEY]: rate } };
    if (limit !== undefined) await admin.alterBrokerConfigs(limit, DRY_RUN);
    const plan = await admin.planRebalance();
    const { moves } = plan;
    if (moves.length === 0) throw new Refusal(409, 'no move would make the brokers more even');
    const bytes = moves.reduce((sum, { copiedBytes }) => sum + copiedBytes, 0);
    const limiting =
      rate === undefined ? '' : ` Sets ${RATE_KEY} to ${rate}, also for later moves.`;
    const cut = moves.length > MOVES_SHOWN ? ` The list has the largest ${MOVES_SHOWN}.` : '';
    return {
      summary: `Changes ${counted(moves.length, 'partition')} and copies ${sizeText(bytes)}, while clients go on.${limiting}${cut}`,
      warnings: (await seesAll(asking))
        ? []
        : ['The plan leaves out the topics that you may not see.'],
      table: loadsOf(plan),
      details: movesOf(plan),
      async apply() {
        if (limit !== undefined) await admin.alterBrokerConfigs(limit);
        const begun = succeeded(await admin.rebalance(plan));
        return `Began to move ${counted(begun.length, 'partition')}.`;
      },
    };
  }),

  cancelMoves: change({}, async (_, { admin }) => {
    await admin.reassignPartitions({}, DRY_RUN);
    return {
      summary: 'Takes back all unfinished moves, whoever has begun them. Finished moves stay.',
      apply: async () =>
        `Cancelled ${counted(succeeded(await admin.cancelMoves()).length, 'move')}.`,
    };
  }),
};

const loadsOf = ({ brokers }: RebalancePlan): Cells => [
  ['Broker', 'Replicas', 'Leaders', 'Size'],
  ...brokers.map(({ nodeId, isCordoned, before, after }) => {
    const step = (key: keyof BrokerLoad, format: (amount: number) => string = String): string =>
      [...new Set([format(before[key]), format(after[key])])].join(' → ');
    return [
      `${nodeId}${isCordoned ? ' (drained)' : ''}`,
      step('replicas'),
      step('leaders'),
      step('bytes', sizeText),
    ];
  }),
];

const movesOf = ({ moves }: RebalancePlan): Cells => [
  ['Partition', 'From', 'To', 'Copies'],
  ...moves
    .toSorted((a, b) => b.copiedBytes - a.copiedBytes)
    .slice(0, MOVES_SHOWN)
    .map((move) => [
      partitionName(move),
      move.fromIds.join(', '),
      move.replicaIds.join(', '),
      sizeText(move.copiedBytes),
    ]),
];

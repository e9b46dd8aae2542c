import { partitionName } from '../../../base/model/ids.ts';
import { counted } from '../../../base/model/quantities.ts';
import { hangingIn } from '../../../client/admin/transaction-scan.ts';
import type { TransactionChange } from '../api.ts';
import { partition, text, topic, whole } from '../inputs.ts';
import { Refusal } from '../refusal.ts';
import { type Change, change } from './change.ts';

export const transactionChanges: Readonly<Record<TransactionChange, Change>> = {
  abortTransaction: change({ id: text(1, 1024) }, async ({ id }, { admin }) => {
    const shown = await admin.describeTransaction(id);
    if (shown.state !== 'Ongoing')
      throw new Refusal(409, `${id} has no transaction to abort; its state is ${shown.state}`);
    return {
      summary: `Aborts the transaction of ${id}, which has written to ${counted(shown.partitions.length, 'partition')}. Readers of committed records never get its records.`,
      async apply() {
        const { startedMs } = await admin.describeTransaction(id);
        if (startedMs === shown.startedMs && (await admin.abortTransaction(id)))
          return `Aborted the transaction of ${id}.`;
        throw new Refusal(409, `the transaction of ${id} has ended meanwhile`);
      },
    };
  }),

  abortHangingTransaction: change(
    { topic, partition, producerId: whole(0, Number.MAX_SAFE_INTEGER) },
    async (wanted, session) => {
      const { admin } = session;
      // The survey would leave out a topic that the user may not describe, and not say why.
      await admin.describeTopic(wanted.topic);
      const find = async () => hangingIn(await session.scanTransactions(admin), wanted);
      const { firstOffset } = await find();
      const subject = `the records of producer ${wanted.producerId} in ${partitionName(wanted)} from offset ${firstOffset} on`;
      return {
        summary: `Aborts ${subject}. If their transaction was committed in other partitions, it stays torn.`,
        typed: wanted.topic,
        async apply() {
          await admin.abortHangingTransaction(await find());
          return `Aborted ${subject}.`;
        },
      };
    },
  ),
};

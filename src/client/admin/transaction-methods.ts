import type { TransactionMethods } from '../api/admin-transactions.ts';
import type { AdminCalls } from './admin-calls.ts';
import type { TransactionAdmin } from './transaction-admin.ts';

export function transactionMethods(
  calls: AdminCalls,
  transactions: TransactionAdmin,
): TransactionMethods {
  return {
    async listTransactions(options = {}) {
      calls.check('listTransactions', options, 'onlyOpen');
      return await transactions.list(options.onlyOpen ?? false, options);
    },

    async describeTransaction(transactionalId, options = {}) {
      calls.check('describeTransaction', options);
      return await transactions.describe(transactionalId, options);
    },

    async abortTransaction(transactionalId, options = {}) {
      calls.check('abortTransaction', options);
      return await transactions.abort(transactionalId, options);
    },

    async listOpenTransactions(options = {}) {
      calls.check('listOpenTransactions', options);
      return await transactions.listOpen(options);
    },

    async abortHangingTransaction(transaction, options = {}) {
      calls.check('abortHangingTransaction', options);
      return await transactions.abortHanging(transaction, options);
    },
  };
}

import type { AdminService } from '../generated/varve/v1/admin.ts';
import type { BackupService } from '../generated/varve/v1/backup.ts';
import type { GroupService } from '../generated/varve/v1/group.ts';
import type { TransactionService } from '../generated/varve/v1/transaction.ts';
import { ADMIN_BUDGET, type MethodsOf, reflectedMethods } from '../protobuf/proto-codec.ts';

export type AdminMethods = MethodsOf<AdminService>;

export const adminMethods: AdminMethods = reflectedMethods('varve/v1/admin.proto');

export type BackupMethods = MethodsOf<BackupService>;

/**
 * Its requests carry batches, which only the largest message limits. Decoding does not copy them.
 */
export const backupMethods: BackupMethods = reflectedMethods('varve/v1/backup.proto', {
  ...ADMIN_BUDGET,
  maxBytes: Number.POSITIVE_INFINITY,
});

export const groupMethods: MethodsOf<GroupService> = reflectedMethods('varve/v1/group.proto');

export const transactionMethods: MethodsOf<TransactionService> = reflectedMethods(
  'varve/v1/transaction.proto',
);

import type { AdminService } from '../generated/varve/v1/admin.ts';
import type { BackupService } from '../generated/varve/v1/backup.ts';
import type { CopyService } from '../generated/varve/v1/copy.ts';
import type { GroupService } from '../generated/varve/v1/group.ts';
import type { JobService } from '../generated/varve/v1/job.ts';
import type { TransactionService } from '../generated/varve/v1/transaction.ts';
import type { WatchService } from '../generated/varve/v1/watch.ts';
import { ADMIN_BUDGET, type MethodsOf, reflectedMethods } from '../protobuf/proto-codec.ts';

export type AdminMethods = MethodsOf<AdminService>;

export const adminMethods: AdminMethods = reflectedMethods('varve/v1/admin.proto');

export type BackupMethods = MethodsOf<BackupService>;

/** Only the largest message limits the batches of a request. Decoding does not copy them. */
const WITH_BATCHES = { ...ADMIN_BUDGET, maxBytes: Number.POSITIVE_INFINITY };

export const backupMethods: BackupMethods = reflectedMethods('varve/v1/backup.proto', WITH_BATCHES);

export const copyMethods: MethodsOf<CopyService> = reflectedMethods(
  'varve/v1/copy.proto',
  WITH_BATCHES,
);

export const groupMethods: MethodsOf<GroupService> = reflectedMethods('varve/v1/group.proto');

export const jobMethods: MethodsOf<JobService> = reflectedMethods('varve/v1/job.proto');

export const transactionMethods: MethodsOf<TransactionService> = reflectedMethods(
  'varve/v1/transaction.proto',
);

export const watchMethods: MethodsOf<WatchService> = reflectedMethods('varve/v1/watch.proto');

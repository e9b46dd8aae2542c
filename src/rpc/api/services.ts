import type { AdminService } from '../generated/varve/v1/admin.ts';
import type { GroupService } from '../generated/varve/v1/group.ts';
import type { TransactionService } from '../generated/varve/v1/transaction.ts';
import { type MethodsOf, reflectedMethods } from '../protobuf/proto-codec.ts';

export type AdminMethods = MethodsOf<AdminService>;

export const adminMethods: AdminMethods = reflectedMethods('varve/v1/admin.proto');

export const groupMethods: MethodsOf<GroupService> = reflectedMethods('varve/v1/group.proto');

export const transactionMethods: MethodsOf<TransactionService> = reflectedMethods(
  'varve/v1/transaction.proto',
);

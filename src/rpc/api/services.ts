import type { AdminService } from '../generated/varve/v1/admin.ts';
import type { GroupService } from '../generated/varve/v1/group.ts';
import type { KeyService } from '../generated/varve/v1/key.ts';
import { type MethodsOf, type RequestBudget, reflectedMethods } from '../protobuf/proto-codec.ts';

export type AdminMethods = MethodsOf<AdminService>;

export const adminMethods: AdminMethods = reflectedMethods('varve/v1/admin.proto');

export const groupMethods: MethodsOf<GroupService> = reflectedMethods('varve/v1/group.proto');

const MIB = 1024 * 1024;

/** The transport limits the size of a request. Its decoded form may have some 200,000 small records. */
const KEY_BUDGET: RequestBudget = {
  maxBytes: Number.POSITIVE_INFINITY,
  maxFields: 10_000,
  heapBytes: (messageBytes) => Math.min(32 * messageBytes + MIB, 2 * messageBytes + 64 * MIB),
};

export const keyMethods: MethodsOf<KeyService> = reflectedMethods('varve/v1/key.proto', KEY_BUDGET);

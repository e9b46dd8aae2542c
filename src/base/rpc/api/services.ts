import * as admin from '../generated/varve/v1/admin.codec.ts';
import type { AdminService } from '../generated/varve/v1/admin.ts';
import type { BackupService } from '../generated/varve/v1/backup.ts';
import type { CopyService } from '../generated/varve/v1/copy.ts';
import type { GroupService } from '../generated/varve/v1/group.ts';
import type { JobService } from '../generated/varve/v1/job.ts';
import type { TransactionService } from '../generated/varve/v1/transaction.ts';
import type { WatchService } from '../generated/varve/v1/watch.ts';
import type { Method } from '../method.ts';
import { type GeneratedMessage, generatedCodec } from '../protobuf/generated-codec.ts';
import { ADMIN_BUDGET, type MethodsOf, reflectedMethods } from '../protobuf/proto-codec.ts';

export type AdminMethods = MethodsOf<AdminService>;

const reflected = reflectedMethods<AdminMethods>('varve/v1/admin.proto');

/** A caller needs no protobufjs for this method. A node still holds the request to its budget. */
const withoutReflection = <Request, Response>(
  { path, request: { decode } }: Method<Request, Response>,
  request: GeneratedMessage<Request>,
  response: GeneratedMessage<Response>,
): Method<Request, Response> => ({
  path,
  request: { encode: generatedCodec(request).encode, decode },
  // A response may list all partitions of the cluster.
  response: generatedCodec(response, { maxSubmessages: Number.POSITIVE_INFINITY }),
});

/** Loading protobufjs for the calls before a first send would take a fifth of a program's start. */
export const adminMethods: AdminMethods = {
  ...reflected,
  getCapabilities: withoutReflection(
    reflected.getCapabilities,
    admin.getCapabilitiesRequestMessage,
    admin.getCapabilitiesResponseMessage,
  ),
  describeTopics: withoutReflection(
    reflected.describeTopics,
    admin.describeTopicsRequestMessage,
    admin.describeTopicsResponseMessage,
  ),
  allocateProducerId: withoutReflection(
    reflected.allocateProducerId,
    admin.allocateProducerIdRequestMessage,
    admin.allocateProducerIdResponseMessage,
  ),
};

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

import type { Caller } from '../base/model/caller.ts';
import type { RequestMemory } from '../base/rpc/memory/request-memory.ts';
import type { AccessControl } from '../core/broker/access/access-control.ts';
import type { RefusalLog } from '../core/broker/monitoring/refusal-log.ts';
import { type AccessUseCases, accessUseCases } from '../core/broker/use-cases/access.ts';
import { type ClusterUseCases, clusterUseCases } from '../core/broker/use-cases/cluster.ts';
import { type ConfigUseCases, configUseCases } from '../core/broker/use-cases/configs.ts';
import {
  type DeletedTopicUseCases,
  deletedTopicUseCases,
} from '../core/broker/use-cases/deleted-topics.ts';
import { type GroupUseCases, groupUseCases } from '../core/broker/use-cases/groups.ts';
import { type IncidentUseCases, incidentUseCases } from '../core/broker/use-cases/incidents.ts';
import { type RecordUseCases, recordUseCases } from '../core/broker/use-cases/records.ts';
import { type TopicUseCases, topicUseCases } from '../core/broker/use-cases/topics.ts';
import {
  type TransactionUseCases,
  transactionUseCases,
} from '../core/broker/use-cases/transactions.ts';
import { authorizing } from '../core/broker/use-cases/use-case.ts';
import type { Logins } from '../core/login/logins.ts';
import { type BackupUseCases, backupUseCases } from '../features/backup/use-cases/backup.ts';
import { type CopyUseCases, copyUseCases } from '../features/event-stores/use-cases/copies.ts';
import { type KeyUseCases, keyUseCases } from '../features/event-stores/use-cases/keys.ts';
import type {
  FeatureContext,
  FeatureServices,
  FeatureUseCases,
} from '../features/feature-services.ts';
import {
  type DeadLetterUseCases,
  deadLetterUseCases,
} from '../features/queues/use-cases/dead-letters.ts';
import { type JobUseCases, jobUseCases } from '../features/queues/use-cases/jobs.ts';
import { type QueueUseCases, queueUseCases } from '../features/queues/use-cases/queues.ts';
import { type ShareUseCases, shareUseCases } from '../features/queues/use-cases/share-groups.ts';
import {
  type ScheduleUseCases,
  scheduleUseCases,
} from '../features/schedules/use-cases/schedules.ts';
import { type TierUseCases, tierUseCases } from '../features/tiers/use-cases/tiers.ts';

/** Everything that a client can ask of a broker. */
export interface UseCases
  extends RecordUseCases,
    KeyUseCases,
    TopicUseCases,
    DeletedTopicUseCases,
    ConfigUseCases,
    GroupUseCases,
    QueueUseCases,
    JobUseCases,
    DeadLetterUseCases,
    ScheduleUseCases,
    ShareUseCases,
    TransactionUseCases,
    AccessUseCases,
    IncidentUseCases,
    TierUseCases,
    BackupUseCases,
    CopyUseCases,
    ClusterUseCases {}

/** The one table of all use cases, each with the rights that it needs. */
export const useCaseTable: FeatureUseCases<UseCases> = {
  ...recordUseCases,
  ...keyUseCases,
  ...topicUseCases,
  ...deletedTopicUseCases,
  ...configUseCases,
  ...groupUseCases,
  ...queueUseCases,
  ...jobUseCases,
  ...deadLetterUseCases,
  ...scheduleUseCases,
  ...shareUseCases,
  ...transactionUseCases,
  ...accessUseCases,
  ...incidentUseCases,
  ...tierUseCases,
  ...backupUseCases,
  ...copyUseCases,
  ...clusterUseCases,
};

/** All that the gRPC and Kafka listeners see of a broker. */
export interface BrokerApi {
  /**
   * The use cases for one caller. Once the caller's signal has fired, no change of the metadata
   * begins: the client may have asked another broker, and a name may mean another topic by the time
   * a controller is found.
   */
  as(caller: Caller): UseCases;
  /** The only source of a caller's principal. */
  readonly logins: Logins;
  /** The listeners charge bytes and connections, and make their clients wait. */
  readonly quotas: Pick<AccessControl, 'charge' | 'rateOf'>;
  /** The listeners charge what arrives and leaves, and read no further while it is used up. */
  readonly memory: RequestMemory;
  readonly refusals: RefusalLog;
  /** Reports an error that no use case expected. The listener answers UNKNOWN_SERVER_ERROR. */
  reportUnexpected(what: string, err: unknown): void;
}

const useCasesIn = authorizing<UseCases, FeatureContext>(useCaseTable);

export const brokerApi = (services: FeatureServices): BrokerApi => ({
  as: (caller) => useCasesIn({ ...services, caller }),
  logins: services.logins,
  quotas: services.access,
  memory: services.memory,
  refusals: services.refusals,
  reportUnexpected: (what, err) => services.logger.error({ err, what }, 'unexpected error'),
});

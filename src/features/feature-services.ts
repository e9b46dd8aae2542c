import type { BrokerDeps, BrokerServices, Context } from '../core/broker/broker-services.ts';
import type { ClientReads } from '../core/broker/limits/client-reads.ts';
import type { CommitHold } from '../core/broker/transactions/commit-hold.ts';
import type { UseCaseTable } from '../core/broker/use-cases/use-case.ts';
import type { ReadGates } from '../core/log/read/read-gates.ts';
import type { Cuts } from './backup/broker/cuts.ts';
import type { Erasures } from './event-stores/broker/erasures/erasures.ts';
import type { KeyWaits } from './event-stores/broker/key-waits.ts';
import type { RecordCache } from './event-stores/broker/record-cache.ts';
import type { WritePolicies } from './event-stores/broker/write-policies.ts';
import type { DeadLetters } from './queues/broker/dead-letters/dead-letters.ts';
import type { Queues } from './queues/broker/queues.ts';
import type { ShareGroups } from './queues/broker/share/share-groups.ts';
import type { ShareSessions } from './queues/broker/share/share-sessions.ts';
import type { Schedules } from './schedules/broker/schedules.ts';
import type { TierDeps } from './tiers/tier-deps.ts';
import type { Tiers } from './tiers/tiers.ts';

export interface FeatureDeps extends BrokerDeps, Pick<TierDeps, 'tierConfig' | 'remoteStore'> {}

/** The long-lived objects of a broker: those of the core, and those of the features. */
export interface FeatureServices extends BrokerServices, FeatureDeps {
  readonly writePolicies: WritePolicies;
  readonly queues: Queues;
  readonly deadLetters: DeadLetters;
  readonly schedules: Schedules;
  readonly erasures: Erasures;
  readonly tiers: Tiers;
  readonly commitHold: CommitHold;
  readonly cuts: Cuts;
  readonly shareGroups: ShareGroups;
  readonly shareSessions: ShareSessions;
  readonly keyWaits: KeyWaits;
  readonly recordCache: RecordCache;
  readonly keyReads: ReadGates;
  /** The pages of jobs and dead letters that this broker puts together. */
  readonly listings: ClientReads;
}

export interface FeatureContext extends Context, FeatureServices {}

export type FeatureUseCases<Api> = UseCaseTable<Api, FeatureContext>;

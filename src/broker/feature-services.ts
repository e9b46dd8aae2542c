import type { ReadGates } from '../log/read/read-gates.ts';
import type { TierDeps } from '../tier/tier-deps.ts';
import type { Tiers } from '../tier/tiers.ts';
import type { Cuts } from './backup/cuts.ts';
import type { BrokerDeps, BrokerServices, Context } from './broker-services.ts';
import type { DeadLetters } from './dead-letters/dead-letters.ts';
import type { Erasures } from './erasures/erasures.ts';
import type { KeyWaits } from './keys/key-waits.ts';
import type { RecordCache } from './keys/record-cache.ts';
import type { WritePolicies } from './keys/write-policies.ts';
import type { ClientReads } from './limits/client-reads.ts';
import type { Queues } from './queues/queues.ts';
import type { Schedules } from './schedules/schedules.ts';
import type { ShareGroups } from './share/share-groups.ts';
import type { ShareSessions } from './share/share-sessions.ts';
import type { CommitHold } from './transactions/commit-hold.ts';
import type { UseCaseTable } from './use-cases/use-case.ts';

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

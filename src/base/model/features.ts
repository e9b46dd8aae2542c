import { type Advice, adviceText, nodesText } from './problems.ts';

/** The levels of a feature that a broker supports (KIP-584). */
export interface FeatureRange {
  readonly name: string;
  readonly min: number;
  readonly max: number;
}

/**
 * The feature whose level says which formats may be written. A new level counts from its own record
 * on. After that, only brokers that know the level may register.
 *
 * A release runs at its own level and at that of the release before, so that it can be rolled out
 * and back. A check of the level therefore lives for one release. Then it goes, or becomes a step
 * of `core/controller/raise.ts`.
 */
export const METADATA_VERSION = 'metadata.version';

/** The oldest level that logs, snapshots and backups can have. */
const OLDEST_LEVEL = 2;

/** The lowest level at which a cluster runs: that of 0.5.0. Older data is raised to it. */
export const LOWEST_LEVEL = 8;

export const NEWEST_LEVEL = 9;

/** The levels that this version of Varve reads. */
export const supportedFeatures: readonly FeatureRange[] = [
  { name: METADATA_VERSION, min: OLDEST_LEVEL, max: NEWEST_LEVEL },
];

/** In data below this level, no coordinator knows the transaction of a transactional batch. */
export const TRANSACTIONS_LEVEL = 5;

/** In data below this level, what depends on a topic knows it only by its name. */
export const LIFE_CYCLE_LEVEL = 6;

/** In data below this level, topics have no kind, and queues do not note the copies of stores. */
export const DEPLOYS_LEVEL = 7;

/** In data below this level, the metadata log has no running checksum. */
export const LOG_CHECKSUMS_LEVEL = 8;

/** From this level on, no call drops unfinished jobs or a store's checks as a side effect. */
export const KEPT_JOBS_LEVEL = 9;

/** From this level on, every replica knows why the offsets before its log's start are gone. */
export const GAP_CAUSES_LEVEL = 9;

/** From this level on, topic defaults and `access.mode` belong to the cluster, not to each node. */
export const CLUSTER_SETTINGS_LEVEL = 9;

/** From this level on, the cluster knows the last access file, and applies only what differs. */
export const ACCESS_FILE_LEVEL = 9;

/** From this level on the metadata tell whether the verifiers of a user were set one by one. */
export const SEPARATE_PASSWORDS_LEVEL = 9;

/** From this level on, the controller tells each broker the clocks of the others. */
export const SECOND_CLOCK_LEVEL = 9;

/** From this level on, every leader can add the principal of a writer to its records. */
export const PRINCIPALS_LEVEL = 9;

/** From this level on, small appends to keys share batches. */
export const SHARED_BATCHES_LEVEL = 9;

/** From this level on, all nodes know `Caller.isRehearsal`. */
export const REHEARSALS_LEVEL = 9;

/** From this level on the metadata tell where backups have gone. */
export const BACKUP_DESTINATIONS_LEVEL = 9;

export const rangeOf = (
  features: readonly FeatureRange[],
  name: string,
): FeatureRange | undefined => features.find((each) => each.name === name);

export const includesLevel = (range: FeatureRange | undefined, level: number): boolean =>
  range !== undefined && level >= range.min && level <= range.max;

export interface SupportedLevel {
  readonly nodeId: number;
  /** Undefined if it is not known. */
  readonly maxLevel: number | undefined;
}

export const supportedLevelOf = (broker: {
  readonly nodeId: number;
  readonly features: readonly FeatureRange[];
}): { readonly nodeId: number; readonly maxLevel: number } => ({
  nodeId: broker.nodeId,
  maxLevel: rangeOf(broker.features, METADATA_VERSION)?.max ?? 0,
});

/** Whether a broker has last registered with a version that does not know `LOWEST_LEVEL`. */
export const isTooOld = (broker: Parameters<typeof supportedLevelOf>[0]): boolean =>
  supportedLevelOf(broker).maxLevel < LOWEST_LEVEL;

/** Why nodes of such a version are kept out. They log this text, too. */
export const tooOldText = (nodeIds: readonly number[]): string =>
  `the version of Varve on ${nodesText(nodeIds)} is older than 0.5.0, and cannot work with 0.6.0; stop and update all such nodes, or upgrade through 0.5.0`;

/** What is left to do, if a broker knows a higher level than the cluster uses. */
export function unfinishedUpgrade(
  level: number | undefined,
  brokers: readonly SupportedLevel[],
): string | undefined {
  const advice = upgradeAdvice(level, brokers);
  return advice && adviceText(advice);
}

export function upgradeAdvice(
  level: number | undefined,
  brokers: readonly SupportedLevel[],
): Advice | undefined {
  const newest = Math.max(...brokers.map(({ maxLevel = 0 }) => maxLevel));
  if (level === undefined || newest <= level) return undefined;
  const older = brokers
    .filter(({ maxLevel = newest }) => maxLevel < newest)
    .map(({ nodeId }) => nodeId);
  const first = older.length === 0 ? '' : `update ${nodesText(older)}, then `;
  return {
    cause: `the upgrade from ${METADATA_VERSION} ${level} to ${newest} is not finished`,
    nextStep: `${first}run "varve cluster upgrade"`,
  };
}

/** From this level on, a cursor of `Read` knows which tombstones its reader needs. */
export const WATCHED_CURSORS_LEVEL = 9;

/** From this level on, a new partition notes when it was created. */
export const PARTITION_AGES_LEVEL = 9;

/** From this level on, a topic notes where its partitions ended when it got more of them. */
export const GROWTHS_LEVEL = 9;

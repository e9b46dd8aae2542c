import { type GivenSettings, parseSettings } from '../../../base/config/parse-settings.ts';
import { readSetting, type Setting } from '../../../base/config/setting.ts';
import { ApiError, Errors } from '../../../base/model/errors.ts';
import { CLUSTER_SETTINGS_LEVEL } from '../../../base/model/features.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import { adviceText, nodesText } from '../../../base/model/problems.ts';
import { accessSettings, strictnessOf, unnamedModeAdvice } from '../../access/access-config.ts';
import {
  type TopicDefaults,
  topicLogDefaultSettings,
  topicLogSettings,
} from '../../log/topic-config.ts';
import { type MetadataImage, metadataLevel } from '../../metadata/image.ts';
import type { ChangePlan } from '../change-plan.ts';
import { keepTopicDefaults } from '../topics/topic-defaults.ts';

// Topic defaults and `access.mode` belong to the cluster, which takes them from the settings of its
// nodes. Here a node's "file" includes its variables and flags. Dynamic settings override them all.

/** Values by the keys of a node's settings, in the form of `Setting.format`. */
export type FileValues = ReadonlyMap<string, string>;

/** What a controller knows of the files. */
export interface NodeFiles {
  readonly nodeId: NodeId;
  /** What this node's file names. */
  readonly own: FileValues;
  /** Whether this node takes OIDC tokens. */
  readonly hasTokens: boolean;
  /** The values with which the peers that it has heard from run, also the built-in ones. */
  ofPeers(): ReadonlyMap<NodeId, FileValues>;
}

interface ClusterSetting {
  readonly declared: Setting<unknown>;
  /** Its key in `MetadataImage.topicDefaults`. */
  readonly storedKey: string;
  readonly builtIn: string;
  /** Set if a file may only raise the value. The higher the rank, the safer the value. */
  readonly rankOf?: ((text: string) => number) | undefined;
}

/** A lower value of these deletes records. */
export const RETENTION: readonly (keyof TopicDefaults)[] = [
  'retentionMs',
  'retentionBytes',
  'deleteRetentionMs',
  'minCompactionLagMs',
];
export const lengthOf = (text: string): number =>
  Number(text) >= 0 ? Number(text) : Number.POSITIVE_INFINITY;

const clusterSetting = (
  declared: Setting<unknown>,
  storedKey: string,
  rankOf: ClusterSetting['rankOf'],
): ClusterSetting => ({ declared, storedKey, builtIn: declared.format(declared.default), rankOf });

const clusterSettings: ReadonlyMap<string, ClusterSetting> = new Map(
  [
    ...(Object.keys(topicLogDefaultSettings) as (keyof TopicDefaults)[]).map((name) =>
      clusterSetting(
        topicLogDefaultSettings[name],
        topicLogSettings[name].key,
        RETENTION.includes(name) ? lengthOf : undefined,
      ),
    ),
    clusterSetting(accessSettings.mode, accessSettings.mode.key, strictnessOf),
  ].map((each) => [each.declared.key, each]),
);

export const clusterSettingKeys: ReadonlySet<string> = new Set(clusterSettings.keys());

/** The settings of the cluster that a node's file names. */
export const fileValuesOf = (given: GivenSettings): FileValues =>
  new Map(
    [...clusterSettings]
      .filter(([key]) => given.has(key))
      .map(([key, { declared }]) => [
        key,
        declared.format(parseSettings<{ value: unknown }>({ value: declared }, given).value),
      ]),
  );

export const ownsSettings = (image: MetadataImage): boolean =>
  metadataLevel(image) >= CLUSTER_SETTINGS_LEVEL;

/** The value of a node's setting that the cluster has taken from the files, if any. */
export function takenValue({ topicDefaults }: MetadataImage, key: string): string | undefined {
  const storedKey = clusterSettings.get(key)?.storedKey;
  return storedKey === undefined ? undefined : topicDefaults.get(storedKey);
}

/** Any value but the built-in one can lose acknowledged records. */
const RISKY = ['log.durability', 'unclean.leader.election.enable'];

/**
 * The settings for which a file names another value than the one that holds, for people. A risky
 * value also counts if the file omits it, as the cluster may have it from a line that is gone.
 */
export function differencesOf(image: MetadataImage, file: FileValues): string[] {
  const omitted = RISKY.filter(
    (key) => ownsSettings(image) && !file.has(key) && !image.brokerConfigs.get(null)?.has(key),
  ).map((key) => [key, clusterSettings.get(key)!.builtIn] as const);
  return [...file, ...omitted].flatMap(([key, own]) => {
    const { declared } = clusterSettings.get(key)!;
    const shown = (text: string): string => {
      const value = readSetting(declared, text);
      return value === undefined ? text : declared.describe(value);
    };
    const holds = shown(image.brokerConfigs.get(null)?.get(key) ?? takenValue(image, key) ?? own);
    return holds === shown(own) ? [] : `${key} is ${shown(own)} there and ${holds} in the cluster`;
  });
}

/** They decide when a record is safe, so all nodes share them at every level. */
const SAFETY = ['min.insync.replicas', 'log.durability', 'unclean.leader.election.enable'];

/** Takes the values of the active controller's file. */
export function takeControllerFile(plan: ChangePlan, own: FileValues): void {
  if (ownsSettings(plan.image)) take(plan, own, (named) => named);
  else store(plan, SAFETY, ({ declared, builtIn }) => own.get(declared.key) ?? builtIn);
}

/**
 * Takes the file of a node that starts. It can only raise a retention or the mode. For its other
 * values the cluster stores the one that holds, which the node then follows.
 */
export function takeNodeFile(plan: ChangePlan, file: FileValues): void {
  if (ownsSettings(plan.image)) take(plan, file, (_, holds) => holds);
}

function take(
  plan: ChangePlan,
  file: FileValues,
  choose: (named: string, holds: string) => string,
): void {
  const { topicDefaults, topics } = plan.image;
  store(plan, [...file.keys()], ({ declared, storedKey, builtIn, rankOf }) => {
    const named = file.get(declared.key)!;
    const stored = topicDefaults.get(storedKey);
    if (rankOf === undefined) return choose(named, stored ?? builtIn);
    // Before the first topic, the built-in retention keeps nothing.
    const isFirst = stored === undefined && topics.size === 0;
    return isFirst ? named : safest([stored ?? builtIn, named], rankOf);
  });
}

/**
 * Takes the values with which the nodes have run, in the entry that raises the level. A stopped
 * node brings its file when it starts.
 *
 * @throws ApiError INVALID_UPDATE_VERSION while the values of a broker in service are not known,
 * or a mode has to be named
 */
export function takeFilesAtUpgrade(plan: ChangePlan, files: NodeFiles): void {
  const { brokers, topicDefaults } = plan.image;
  const heard = files.ofPeers();
  const others = [...brokers.values()].filter(({ nodeId }) => nodeId !== files.nodeId);
  const unheard = others.filter(({ nodeId, state }) => state !== 'fenced' && !heard.has(nodeId));
  if (unheard.length > 0) {
    const nodes = nodesText(unheard.map(({ nodeId }) => nodeId));
    const detail = `the controller has not heard the settings of ${nodes} yet; try again`;
    throw new ApiError(Errors.INVALID_UPDATE_VERSION, detail);
  }
  store(plan, [...clusterSettingKeys], ({ declared: { key }, storedKey, builtIn, rankOf }) => {
    const own = files.own.get(key);
    const ofPeers = others.flatMap(({ nodeId }) => heard.get(nodeId)?.get(key) ?? []);
    const named = own ?? topicDefaults.get(storedKey) ?? ofPeers.find((each) => each !== builtIn);
    if (named === undefined || rankOf === undefined) return named;
    return safest([own ?? builtIn, ...ofPeers], rankOf);
  });
  const unnamed = unnamedModeAdvice(plan.image, files.hasTokens);
  if (unnamed !== undefined) throw new ApiError(Errors.INVALID_UPDATE_VERSION, adviceText(unnamed));
}

const safest = (values: readonly string[], rankOf: (text: string) => number): string =>
  values.reduce((best, each) => (rankOf(each) > rankOf(best) ? each : best));

function store(
  plan: ChangePlan,
  keys: readonly string[],
  choose: (setting: ClusterSetting) => string | undefined,
): void {
  const values = new Map<string, string>();
  for (const setting of keys.flatMap((key) => clusterSettings.get(key) ?? [])) {
    const value = choose(setting);
    if (value !== undefined) values.set(setting.storedKey, value);
  }
  keepTopicDefaults(plan, values);
}

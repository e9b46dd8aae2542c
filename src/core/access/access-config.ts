import { SettingError, type SettingGroup, setting } from '../../base/config/setting.ts';
import type { Advice } from '../../base/model/problems.ts';
import type { MetadataImage } from '../metadata/image.ts';

export const ACCESS_MODES = ['off', 'audit', 'enforce'] as const;
export type AccessMode = (typeof ACCESS_MODES)[number];

export interface AccessConfig {
  readonly mode: AccessMode;
  readonly superUsers: string;
  readonly maxStalenessMs: number;
  readonly file: string;
  readonly auditFile: string;
  readonly auditFileBytes: number;
}

export const accessSettings: SettingGroup<AccessConfig> = {
  mode: setting.oneOf({
    key: 'access.mode',
    default: 'off',
    values: ACCESS_MODES,
    doc: 'With enforce, a caller may do only what ACLs allow. With audit, it may do everything, and the audit log tells what would be denied. A new cluster with an access.file enforces by default. The strictest mode that any node has named holds on all, and only `varve config set access.mode` lowers it.',
  }),
  superUsers: setting.text({
    key: 'super.users',
    default: '',
    doc: 'Principals that may do everything, whatever the ACLs say, with semicolons between: User:admin;User:CN=ops,O=Example.',
  }),
  maxStalenessMs: setting.ms({
    key: 'access.max.staleness.ms',
    default: 300_000,
    min: 1_000,
    doc: 'While rights are enforced, a broker that has not heard the controller for this long refuses clients, as it may have missed a revocation.',
  }),
  file: setting.text({
    key: 'access.file',
    default: '',
    doc: 'YAML or JSON file with the first users and grants. When a node starts and its own file has changed, the cluster applies the difference.',
  }),
  auditFile: setting.text({
    key: 'access.audit.file',
    default: '',
    doc: 'File for the audit log. Empty: its lines go into the log of the node.',
  }),
  auditFileBytes: setting.bytes({
    key: 'access.audit.file.bytes',
    default: 64 * 1024 * 1024,
    min: 1024,
    doc: 'At this size the audit file is renamed to FILE.1. Nine such files are kept.',
  }),
};

/** A text that this program cannot read counts as `enforce`, so that it never opens a broker. */
const modeIn = (text: string): AccessMode =>
  ACCESS_MODES.find((mode) => mode === text) ?? 'enforce';

export const strictnessOf = (text: string): number => ACCESS_MODES.indexOf(modeIn(text));

/**
 * The dynamic mode if there is one. Otherwise the stricter of the node's own, and the one that the
 * cluster has taken from the settings of its nodes.
 */
export function modeOf(image: MetadataImage, own: AccessMode): AccessMode {
  const { key } = accessSettings.mode;
  const dynamic = image.brokerConfigs.get(null)?.get(key);
  if (dynamic !== undefined) return modeIn(dynamic);
  const taken = modeIn(image.topicDefaults.get(key) ?? own);
  return strictnessOf(taken) > strictnessOf(own) ? taken : own;
}

/**
 * Reads a setting that lists principals. The subject of a certificate has commas, so semicolons
 * separate them.
 *
 * @throws SettingError
 */
export function principalsIn(key: string, text: string): ReadonlySet<string> {
  const principals = text.split(';').flatMap((each) => each.trim() || []);
  const wrong = principals.find((each) => !/^User:(?!\*$)./.test(each) || /,\s*User:/.test(each));
  if (wrong === undefined) return new Set(principals);
  const right = 'give principals such as User:admin, with semicolons between';
  throw new SettingError(key, `${JSON.stringify(wrong)} is not one principal; ${right}`);
}

/** Whether anybody has chosen the mode, as far as the metadata tell. */
export function isModeNamed({ brokerConfigs, topicDefaults }: MetadataImage): boolean {
  const { key } = accessSettings.mode;
  return topicDefaults.has(key) || brokerConfigs.get(null)?.has(key) === true;
}

/** What is wrong if a cluster looks protected, and is open only because nobody has named a mode. */
export function unnamedModeAdvice(image: MetadataImage, hasTokens: boolean): Advice | undefined {
  const hasAcls = image.access.aclCount > 0;
  if (isModeNamed(image) || !(hasAcls || hasTokens)) return undefined;
  return {
    cause: `the cluster has ${hasAcls ? 'ACLs' : 'OIDC logins'} and no access.mode, so everybody who gets in may do everything`,
    nextStep: 'run "varve config set access.mode=enforce", or name audit or off',
  };
}

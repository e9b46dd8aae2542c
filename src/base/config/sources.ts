import leven from 'leven';
import {
  type AnySettingGroup,
  type GivenSetting,
  nearestKey,
  settingKeys,
} from './parse-settings.ts';
import { SettingError } from './setting.ts';
import { readSettingsFile } from './settings-file.ts';
import { withoutUnitKeys } from './unit-keys.ts';

/**
 * The sources of settings. Later ones override earlier ones: built-in defaults, a file, environment
 * variables, flags. The sources are plain data; the program's entry point reads the file and the
 * environment.
 */
export interface SettingSources {
  readonly file?: { readonly path: string; readonly text: string };
  readonly variables?: Readonly<Record<string, string | undefined>>;
  /** `key=value`, as given to `--set`. Later ones override earlier ones. */
  readonly flags?: readonly string[];
}

export interface CollectedSettings {
  readonly given: ReadonlyMap<string, GivenSetting>;
  /** Warnings about variables that look like settings but are none, one sentence each. */
  readonly warnings: readonly string[];
}

/**
 * Combines the sources. `groups` must contain all settings that exist. Throws `SettingError` for
 * unreadable input. `checkUnknown` handles keys that do not exist.
 *
 * The variable of a setting is `VARVE_` and the key in upper case, with `_` for `.`:
 * `VARVE_LOG_SEGMENT_BYTES` is `log.segment.bytes`. A variable that fits no key is only a warning,
 * because orchestrators add their own. For example, a Kubernetes service named `varve` puts
 * `VARVE_SERVICE_HOST` into every container. But a misspelled variable of a setting that protects
 * access or records is refused.
 */
export async function collectSettings(
  sources: SettingSources,
  groups: readonly AnySettingGroup[],
): Promise<CollectedSettings> {
  const { file, variables = {}, flags = [] } = sources;
  const ofFile = file === undefined ? [] : await readSettingsFile(file.path, file.text);
  const ofVariables = new Map<string, GivenSetting>();
  const warnings = addVariables(ofVariables, variables, groups.flatMap(settingKeys));
  const ofFlags = new Map<string, GivenSetting>();
  for (const flag of flags) addFlag(ofFlags, flag);
  // Units are converted within each source, so that hours from a flag override milliseconds from
  // the file.
  const given = [new Map(ofFile), ofVariables, ofFlags].flatMap((source) => [
    ...withoutUnitKeys(source, groups),
  ]);
  return { given: new Map(given), warnings };
}

export const variableName = (key: string): string =>
  `${PREFIX}${key.toUpperCase().replaceAll('.', '_')}`;

const PREFIX = 'VARVE_';

/** Variables with the prefix that the command line uses itself. */
const otherVariables: ReadonlySet<string> = new Set([
  'VARVE_BROKERS',
  'VARVE_CONFIG',
  'VARVE_CREDENTIALS',
  'VARVE_DEBUG',
  'VARVE_INSTANCE',
  'VARVE_LOAD_BALANCED',
  'VARVE_PASSWORD',
  'VARVE_TLS',
  'VARVE_BACKUP_KEY_FILE',
  'VARVE_TLS_CA',
  'VARVE_TLS_CERT',
  'VARVE_TLS_KEY',
  'VARVE_TOKEN',
  'VARVE_USERNAME',
]);

/** The settings of access, TLS and retention. A node that runs without one may leak or lose data. */
const PROTECTING = /^(access|super|sasl|ssl)\.|\.(tls|retention)\.|\.principals$|insecure$/;
const TYPO_EDITS_MAX = 2;

function addVariables(
  given: Map<string, GivenSetting>,
  variables: Readonly<Record<string, string | undefined>>,
  keys: readonly string[],
): string[] {
  const keyByVariable = new Map(keys.map((key) => [variableName(key), key]));
  const warnings: string[] = [];
  for (const [name, text] of Object.entries(variables)) {
    if (text === undefined || !name.startsWith(PREFIX) || otherVariables.has(name)) continue;
    const key = keyByVariable.get(name);
    if (key !== undefined) {
      given.set(key, { text, origin: name });
      continue;
    }
    const nearest = nearestKey(name, [...keyByVariable.keys()]);
    const isMeant = (each: string): boolean =>
      PROTECTING.test(each) && leven(name, variableName(each)) <= TYPO_EDITS_MAX;
    if (keys.some(isMeant))
      throw new SettingError(name, `is the variable of no setting, did you mean ${nearest}`);
    const hint = nearest === undefined ? '' : `, did you mean ${nearest}`;
    warnings.push(`${name} is the variable of no setting${hint}`);
  }
  return warnings;
}

function addFlag(given: Map<string, GivenSetting>, flag: string): void {
  const equals = flag.indexOf('=');
  if (equals < 1) throw new SettingError(flag, 'has no value, give key=value', '--set');
  const key = flag.slice(0, equals).trim();
  given.set(key, { text: flag.slice(equals + 1), origin: '--set' });
}

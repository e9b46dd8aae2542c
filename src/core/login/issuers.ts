import { dirname, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { fileText } from '../../base/config/file-text.ts';
import {
  checkUnknown,
  type GivenSetting,
  parseSettings,
} from '../../base/config/parse-settings.ts';
import { SettingError } from '../../base/config/setting.ts';
import { readSettingsFile } from '../../base/config/settings-file.ts';
import type { FileSystem } from '../../base/env/ports.ts';
import { isPrivateUrl } from '../../base/model/hosts.ts';
import {
  type IssuerConfig,
  issuerSettings as keys,
  type LoginSettings,
  loginSettings,
} from './login-config.ts';

type Files = Pick<FileSystem, 'readFile'>;

const MAX_ISSUERS = 32;
const { key: FILE } = loginSettings.issuersFile;

/** @throws SettingError if tokens are switched on, and could come from anybody */
export function checkTokenSettings(
  { jwksUrl, issuer, audiences }: IssuerConfig,
  origin?: string,
): void {
  if (jwksUrl === '') return;
  const url = URL.parse(jwksUrl);
  if (url === null || (url.protocol !== 'file:' && !isPrivateUrl(url)))
    throw new SettingError(
      keys.jwksUrl.key,
      'must be an https: or file: URL, or http: on this machine',
      origin,
    );
  if (issuer === '')
    throw new SettingError(
      keys.issuer.key,
      'tokens need it: give the `iss` of the provider',
      origin,
    );
  if (audiences.length === 0)
    throw new SettingError(
      keys.audiences.key,
      'tokens need it, or one for any other service would count here',
      origin,
    );
}

/** @throws SettingError if the settings name a file that cannot be read */
export async function checkTokenFiles(
  config: IssuerConfig,
  files: Files,
  origin?: string,
): Promise<void> {
  const { jwksUrl, caFile, tokenFile } = config;
  const paths = [
    [keys.jwksUrl, jwksUrl.startsWith('file:') ? fileURLToPath(jwksUrl) : ''],
    [keys.caFile, caFile],
    [keys.tokenFile, tokenFile],
  ] as const;
  for (const [{ key }, path] of paths) if (path !== '') await read(files, path, key, origin);
}

/**
 * Reads the issuers of `sasl.oauthbearer.issuers.file`. The prefix of each is its name and a colon.
 * Neither these names nor those of users with a password have a colon, so no two share a principal.
 *
 * @throws SettingError
 */
export async function readIssuers(own: LoginSettings, files: Files): Promise<IssuerConfig[]> {
  const path = own.issuersFile;
  if (path === '') return [];
  const all = await readSettingsFile(path, await read(files, path, FILE));
  const byName = Map.groupBy(all, ([key]) => key.split('.', 1)[0]!);
  if (byName.size > MAX_ISSUERS)
    throw new SettingError(FILE, `has ${byName.size} issuers; at most ${MAX_ISSUERS}`, path);
  const issuers: IssuerConfig[] = [];
  for (const [name, entries] of byName) {
    const origin = `${path}, issuer ${name}`;
    if (name === 'sasl' || !/^[\w-]{1,64}$/.test(name))
      throw new SettingError(
        FILE,
        'put the settings of each issuer under a name of up to 64 letters, digits, - and _',
        entries[0]![1].origin,
      );
    const config = issuerOf(name, entries, dirname(path));
    if (config.jwksUrl === '')
      throw new SettingError(keys.jwksUrl.key, 'each issuer needs the URL of its keys', origin);
    checkTokenSettings(config, origin);
    if ([own, ...issuers].some(({ issuer }) => issuer === config.issuer))
      throw new SettingError(keys.issuer.key, `${config.issuer} is given twice`, origin);
    if (own.subjectPrefix.startsWith(config.subjectPrefix))
      throw new SettingError(
        FILE,
        `choose another name, as ${loginSettings.subjectPrefix.key} is ${own.subjectPrefix}`,
        origin,
      );
    await checkTokenFiles(config, files, origin);
    issuers.push(config);
  }
  return issuers;
}

function issuerOf(name: string, entries: [string, GivenSetting][], folder: string): IssuerConfig {
  const given = new Map(entries.map(([key, value]) => [key.slice(name.length + 1) || key, value]));
  const { key } = loginSettings.subjectPrefix;
  if (given.has(key))
    throw new SettingError(
      key,
      'leave it out, as the name of the issuer is its prefix',
      given.get(key)!.origin,
    );
  checkUnknown(given, [keys]);
  const config = parseSettings(keys, given);
  return {
    ...config,
    subjectPrefix: `${name}:`,
    caFile: config.caFile && resolve(folder, config.caFile),
    tokenFile: config.tokenFile && resolve(folder, config.tokenFile),
  };
}

const read = (files: Files, path: string, key: string, origin?: string): Promise<string> =>
  files
    .readFile(path)
    .then(fileText, (error: Error) => Promise.reject(new SettingError(key, error.message, origin)));

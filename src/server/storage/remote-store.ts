import process from 'node:process';
import { fileText } from '../../base/config/file-text.ts';
import { SettingError } from '../../base/config/setting.ts';
import { type Env, FileError } from '../../base/env/ports.ts';
import { systemFiles } from '../../base/env/system-files.ts';
import { type Store, StoreError } from '../../base/object-store/store.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import { type TierConfig, tierSettings } from '../../features/tiers/tier-config.ts';

/**
 * Opens the bucket of tiered storage without asking it, so a node starts while it is away.
 *
 * @throws SettingError
 */
export async function openBucket(
  { url: location, keyFile: file }: TierConfig,
  env: Env,
  logger: Logger,
): Promise<Store> {
  const { openRemoteStore } = await import('../../base/object-store/open-store.ts');
  try {
    // A node in a test has its data in memory, but the key and the folder are real.
    const key =
      file === '' ? undefined : { file, text: fileText(await systemFiles().readFile(file)) };
    const warn = (text: string): void => logger.warn({}, text);
    return await openRemoteStore({ location, key }, { ...env, variables: process.env, warn });
  } catch (error) {
    if (error instanceof FileError) throw new SettingError(tierSettings.keyFile.key, error.message);
    if (error instanceof StoreError) throw new SettingError(tierSettings.url.key, error.message);
    throw error;
  }
}

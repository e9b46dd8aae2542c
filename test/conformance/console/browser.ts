import { existsSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import type { Browser, LaunchOptions } from 'playwright-core';
import { installOnce } from '../cache.ts';
import { MissingToolchainError } from '../check.ts';
import { librariesOf, missingFor, unpackDebian, updateLists } from '../kafka/debian-packages.ts';

const PACKAGES = ['chromium', 'fonts-dejavu-core'];

/** Starts `$VARVE_CHROMIUM`, or the Chromium on the path, or Debian's, unpacked into the cache. */
export async function launchBrowser(): Promise<Browser> {
  const { chromium } = await import('playwright-core');
  const { VARVE_CHROMIUM, PATH = '' } = process.env;
  const executablePath =
    VARVE_CHROMIUM ??
    PATH.split(delimiter)
      .map((folder) => join(folder, 'chromium'))
      .find(existsSync);
  const program = executablePath === undefined ? await unpacked() : { executablePath };
  // No name resolves, so the browser reaches nothing but this machine.
  const args = [
    '--disable-gpu',
    '--disable-quic',
    '--no-proxy-server',
    '--host-resolver-rules=MAP *.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1',
  ];
  return await chromium.launch({ ...program, args }).catch((error: Error) => {
    throw new MissingToolchainError(`Chromium does not start: ${error.message}`);
  });
}

async function unpacked(): Promise<LaunchOptions> {
  const folder = await installOnce('chromium', PACKAGES.join(), async (folder) => {
    // Only root can renew the lists of packages; the old ones may do.
    await updateLists().catch(() => {});
    await unpackDebian(folder, [...PACKAGES, ...(await missingFor(PACKAGES))]);
    const fonts = `<dir>${folder}/usr/share/fonts</dir><cachedir>${folder}/font-cache</cachedir>`;
    writeFileSync(join(folder, 'fonts.conf'), `<fontconfig>${fonts}</fontconfig>`);
  });
  const libraries = librariesOf(folder).flatMap((each) => [
    each,
    join(each, 'pulseaudio'),
    each.replace('/usr/lib/', '/lib/'),
  ]);
  return {
    executablePath: join(folder, 'usr/lib/chromium/chromium'),
    env: {
      ...process.env,
      LD_LIBRARY_PATH: libraries.join(delimiter),
      FONTCONFIG_FILE: join(folder, 'fonts.conf'),
    },
  };
}

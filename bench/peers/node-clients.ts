import { cpSync } from 'node:fs';
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { digestOf, installOnce, runInstaller } from './install.ts';

const MANIFEST = fileURLToPath(new URL('./node-clients/', import.meta.url));

/**
 * Installs the peers' clients for Node once, and returns what loads them. They are kept in the
 * cache, so that Varve does not depend on them.
 */
export function nodeClients(): NodeJS.Require {
  const installed = installOnce(`node-clients-${digestOf(MANIFEST)}`, (folder) => {
    cpSync(MANIFEST, folder, { recursive: true });
    const args = ['ci', '--no-audit', '--no-fund', '--loglevel=error', '--ignore-scripts'];
    runInstaller({ file: 'npm', args, cwd: folder });
  });
  return createRequire(`${installed}/`);
}

import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { NodeRandom } from '../../src/base/env/node-random.ts';
import { FolderStore } from '../../src/base/object-store/folder-store.ts';
import { backupDrill } from '../support/backup-drill.ts';
import { TemporaryFolder } from '../support/processes.ts';

test('a cluster under load comes back from a folder that only its owner can read', async () => {
  using folder = new TemporaryFolder();
  const store = new FolderStore(join(folder.path, 'backups'), new NodeRandom());
  // Conformance shares the drill, so it compares the records with node:assert.
  await expect(backupDrill({ store, variables: {} })).resolves.toBeUndefined();
  if (process.platform === 'win32') return;
  const paths = readdirSync(folder.path, { recursive: true, encoding: 'utf8' });
  expect(paths.filter((path) => (statSync(join(folder.path, path)).mode & 0o077) !== 0)).toEqual(
    [],
  );
});

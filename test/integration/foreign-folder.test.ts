import { spawnSync } from 'node:child_process';
import { chmodSync } from 'node:fs';
import { expect, test } from 'vitest';
import { TemporaryFolder } from '../support/processes.ts';

/**
 * Root may write everywhere, so the second start runs as nobody. The first has loaded all code by
 * then.
 */
const PROGRAM = `
  import { chmodSync, readdirSync } from 'node:fs';
  import { startServer } from ${JSON.stringify(new URL('../../src/server/main.ts', import.meta.url).href)};
  const dataDir = process.argv[1];
  const settings = { 'grpc.listener': '127.0.0.1:0', 'kafka.listeners': '', 'http.listener': '' };
  await (await startServer({ dataDir, settings })).close();
  const folders = [dataDir, dataDir + '/metadata'];
  for (const path of folders) chmodSync(path, 0o555);
  for (const name of readdirSync(folders[1])) chmodSync(folders[1] + '/' + name, 0o444);
  if (process.getuid() === 0) process.seteuid(65534);
  await startServer({ dataDir, settings }).catch((error) => console.log(error.message));
  process.exit();
`;

test.runIf(process.platform !== 'win32')(
  'a data directory of another user is named, with what helps',
  () => {
    using folder = new TemporaryFolder();
    chmodSync(folder.path, 0o755);
    const dataDir = `${folder.path}/data`;
    const { stdout, stderr } = spawnSync(
      process.execPath,
      ['--input-type=module', '-e', PROGRAM, dataDir],
      { encoding: 'utf8' },
    );
    for (const path of [dataDir, `${dataDir}/metadata`]) chmodSync(path, 0o755);
    expect(stdout, stderr).toContain(
      'metadata: EACCES (this user has no permission); run varve as the user who owns',
    );
    expect(stdout).toContain(`chown -R USER ${dataDir}`);
  },
);

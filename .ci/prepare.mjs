// Builds the package when npm installs it from a folder or a Git address. `npm install` in the
// clone itself runs this, too, and needs no build: `npx varve` runs the sources there.
import { spawnSync } from 'node:child_process';
import { dirname, isAbsolute, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = join(dirname(fileURLToPath(import.meta.url)), '..');
// On Windows the way to another drive is an absolute path.
const way = relative(root, process.env.INIT_CWD ?? root);
const isInside = !way.startsWith('..') && !isAbsolute(way);

if (!isInside) {
  for (const script of ['setup.mjs', 'build.mjs']) {
    // The second one needs the Node that the first one installs, which npm has put into the path.
    const result = spawnSync('node', [join(root, '.ci', script)], { cwd: root, stdio: 'inherit' });
    if (result.status !== 0) process.exit(result.status ?? 1);
  }
}

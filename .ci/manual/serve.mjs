// Builds the manual as a site with search, and serves it on this machine. PORT chooses the port.
// VitePress has its own package.json here, so that only this command installs it.
import { execSync } from 'node:child_process';
import { join } from 'node:path';
import { preview } from 'vite';
import { writeSite } from './site.mjs';

const cwd = import.meta.dirname;
const site = join(cwd, 'dist');
const run = (command) => execSync(command, { cwd, stdio: 'inherit' });

run('npm install --no-save --ignore-scripts --no-audit --no-fund --loglevel=error');
writeSite(site);
run('npm exec -- vitepress build dist');

// VitePress's own server would listen on all interfaces.
const server = await preview({
  root: join(site, '.vitepress'),
  appType: 'mpa',
  preview: { host: '127.0.0.1', port: Number(process.env.PORT ?? 4173) },
});
server.printUrls();

// Builds the manual as a site with search, and serves it on this machine. PORT chooses the port.
import { join } from 'node:path';
import { preview } from 'vite';
import { buildSite } from './site.mjs';

const site = buildSite('inherit');

// VitePress's own server would listen on all interfaces.
const server = await preview({
  root: join(site, '.vitepress'),
  appType: 'mpa',
  preview: { host: '127.0.0.1', port: Number(process.env.PORT ?? 4173) },
});
server.printUrls();

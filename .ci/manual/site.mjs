// Turns the manual, which is written to be read as plain Markdown, into a site of VitePress.
// VitePress has its own package.json here, so that only a build installs it.
import { execSync } from 'node:child_process';
import { cpSync, globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';

const manual = join(import.meta.dirname, '../../src/manual');
const read = (path) => readFileSync(join(manual, path), 'utf8');
const asIndex = (path) => path.replace('README.md', 'index.md');

/** Returns the folder of the project. VitePress fails on a link to a missing page. */
export function buildSite(stdio) {
  const cwd = import.meta.dirname;
  const site = join(cwd, 'dist');
  const run = (command) => execSync(command, { cwd, stdio });
  run('npm install --no-save --ignore-scripts --no-audit --no-fund --loglevel=error');
  writeSite(site);
  run('npm exec -- vitepress build dist');
  return site;
}

function writeSite(site) {
  const write = (path, text) => {
    mkdirSync(dirname(join(site, path)), { recursive: true });
    writeFileSync(join(site, path), text);
  };
  /** A linked file that is no page, such as `compose.yaml`, gets a page that shows it. */
  const targetOf = (path) => {
    if (path.endsWith('.md')) return asIndex(path);
    if (/\.(png|svg)$/.test(path)) {
      cpSync(join(manual, path), join(site, path));
      return path;
    }
    const name = posix.join('src/manual', path);
    const page = `files/${name.replaceAll('.', '-')}.md`;
    const language = posix
      .extname(path)
      .slice(1)
      .replace(/service|env/, 'ini');
    write(page, `---\nsearch: false\n---\n# ${name}\n\n~~~${language}\n${read(path)}~~~\n`);
    return page;
  };

  rmSync(site, { recursive: true, force: true });
  for (const found of globSync('**/*.md', { cwd: manual, exclude: ['**/node_modules'] })) {
    const page = found.replaceAll('\\', '/');
    const text = read(page)
      .replace(/^<!--.*-->$/gm, '')
      .replace(
        /(?<=\]\()[^):# ]+(?=[#)])/g,
        (link) => `/${targetOf(posix.join(page, '..', link))}`,
      );
    write(asIndex(page), text);
  }
  cpSync(join(import.meta.dirname, 'config.mjs'), join(site, '.vitepress/config.mjs'));
}

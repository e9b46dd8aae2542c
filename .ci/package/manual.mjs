// The site of `npm run manual`. VitePress checks neither anchors nor the sidebar, so this does.
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildSite } from '../manual/site.mjs';
import { check } from './workshop.mjs';

export default async function manual() {
  await check('the manual builds as a site without a dead link', () => {
    const cwd = join(buildSite('pipe'), '.vitepress/dist');
    const pages = new Map(
      globSync('**/*.html', { cwd }).map((path) => [
        `/${path}`,
        readFileSync(join(cwd, path), 'utf8'),
      ]),
    );
    const links = [...pages].flatMap(([page, html]) =>
      Array.from(html.matchAll(/<a [^>]*href="([^":#]*)(?:#([^"]*))?"/g), ([, path, anchor]) => ({
        page,
        target: path.replace(/\/$/, '/index.html') || page,
        anchor,
      })),
    );
    assert.ok(links.length > pages.size, 'the pages have links');
    const dead = links.filter(
      ({ target, anchor }) =>
        !pages.has(target) || (anchor && !pages.get(target).includes(` id="${anchor}"`)),
    );
    assert.deepEqual(dead, []);
  });
}

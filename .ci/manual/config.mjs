// The settings of VitePress. `site.mjs` copies them into the site.
import { readFileSync } from 'node:fs';

/** The headings and lists of the manual's first page. */
function sidebar() {
  const index = readFileSync(new URL('../index.md', import.meta.url), 'utf8');
  const parts = [];
  let items;
  for (const [, level, heading, text, link] of index.matchAll(
    /^(###?) (.*)|^- \[(.*)\]\((.*)\)/gm,
  )) {
    if (level !== undefined) items = [];
    if (level === '##') parts.push({ text: heading, items });
    else if (level === '###') parts.at(-1).items.push({ text: heading, items, collapsed: true });
    else items.push({ text, link });
  }
  return parts;
}

/** The links of the manual use the anchors that GitHub makes. */
const slugify = (heading) =>
  heading
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-');

export default {
  title: 'Varve',
  description: 'A partitioned commit log for Node.js',
  head: [['link', { rel: 'icon', href: 'data:,' }]],
  markdown: { html: false, attrs: { disable: true }, anchor: { slugify } },
  vite: { build: { chunkSizeWarningLimit: 2000 } },
  themeConfig: {
    sidebar: sidebar(),
    outline: [2, 3],
    search: {
      provider: 'local',
      options: {
        detailedView: true,
        miniSearch: {
          // The generated pages are many, and would crowd out the guides.
          searchOptions: { boostDocument: (id) => (id.includes('/reference/') ? 1 : 2) },
        },
      },
    },
  },
};

import { readFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { expect, test } from 'vitest';
import { documentSettings } from '../../src/base/config/document-settings.ts';
import type { AnySettingGroup } from '../../src/base/config/parse-settings.ts';
import { inertTopicSettings } from '../../src/core/log/inert-settings.ts';
import { topicLogSettings } from '../../src/core/log/topic-config.ts';
import { allSettings } from '../../src/server/all-settings.ts';
import { tuningSettings } from './reference/secondary.ts';
import { filesUnder, root } from './source-files.ts';
import { withTable } from './with-table.ts';

/** Every exported group of settings of `src/`, by the name of its constant. */
async function settingGroups(): Promise<Map<string, AnySettingGroup>> {
  const groups = new Map<string, AnySettingGroup>();
  for (const { path, text } of filesUnder('src', ['.ts'])) {
    for (const [, name] of text.matchAll(/^export const (\w+): SettingGroup</gm)) {
      const module = await import(pathToFileURL(root + path).href);
      groups.set(name!, module[name!] as AnySettingGroup);
    }
  }
  return groups;
}

const groups = await settingGroups();

test('every setting has a sentence of documentation', () => {
  expect(groups.size).toBeGreaterThan(2);
  const bare = [...groups.values()]
    .flatMap((group) => Object.values(group))
    .filter(({ doc }) => !doc.endsWith('.') || doc.length < 10)
    .map(({ key }) => key);
  expect(bare).toEqual([]);
});

test('a key means one thing, whichever groups declare it', () => {
  const meanings = new Map<string, string>();
  const torn: string[] = [];
  for (const { key, type } of [...groups.values()].flatMap((group) => Object.values(group))) {
    if ((meanings.get(key) ?? type) !== type) torn.push(key);
    meanings.set(key, type);
  }
  expect(torn).toEqual([]);
});

test('every setting is one of a node or of a topic', () => {
  const known: AnySettingGroup[] = [...Object.values(allSettings), topicLogSettings];
  const declared = known.flatMap((group) => Object.values(group));
  const all = [...groups.values()].flatMap((group) => Object.values(group));
  expect(all.filter((setting) => !declared.includes(setting))).toEqual([]);
});

const ofNodes = Object.values(allSettings).flatMap((group) => Object.values(group));
const { main = [], tuning = [] } = Object.groupBy(ofNodes, ({ key }) =>
  tuningSettings.includes(key) ? 'tuning' : 'main',
);

test('each tuning setting exists', () => {
  expect([...new Set(tuning.map(({ key }) => key))].sort()).toEqual(tuningSettings);
});

/** `npm run api-report` rewrites the tables. */
test.each([
  [
    'settings.md',
    {
      'settings of a node': [{ ...main }],
      'settings of a topic': [topicLogSettings, inertTopicSettings],
    },
  ],
  ['tuning.md', { 'tuning settings': [{ ...tuning }] }],
])('%s lists its settings', async (name, tables) => {
  const path = `${root}src/manual/reference/${name}`;
  let page = readFileSync(path, 'utf8');
  for (const [mark, groups] of Object.entries(tables)) {
    page = withTable(page, mark, documentSettings(groups));
    expect(page, `${name} has no place for the ${mark}`).toBeDefined();
  }
  await expect(page).toMatchFileSnapshot(path);
});

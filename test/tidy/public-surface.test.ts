// A new public name needs a task in a guide. If it has one, raise its ceiling here in the same commit.
import type { Command } from 'commander';
import { expect, test } from 'vitest';
import { buildProgram } from '../../src/cli/program.ts';
import { inertTopicSettings } from '../../src/core/log/inert-settings.ts';
import { topicLogSettings } from '../../src/core/log/topic-config.ts';
import { allSettings } from '../../src/server/all-settings.ts';
import { readPage } from '../support/examples.ts';
import { type Declaration, readApi } from './api.ts';
import { filesUnder } from './source-files.ts';

const entries = ['client', 'testing', 'server'].map((module) => `src/${module}/main.ts`);
const [client, testing, server] = readApi(entries, readPage).exported.values();

/** Overloads count once. */
const count = (declarations: readonly Declaration[], member: RegExp): number =>
  declarations.reduce((sum, { text }) => sum + new Set(text.match(member)).size, 0);
const METHOD = /(?<=^ {2}(?:static )?)\w+(?=\??[(<])/gm;
const FIELD = /(?<=^ {2}(?:readonly )?)\w+(?=\??:)/gm;

const commandsOf = ({ commands }: Command): number =>
  commands.reduce((sum, each) => sum + Math.max(1, commandsOf(each)), 0);

const settingsOf = (groups: readonly object[]): number =>
  new Set(groups.flatMap(Object.values).map(({ key }) => key)).size;

const named = (name: RegExp) => client.filter((each) => name.test(each.name));
const values = client.filter(({ text }) => /^declare (function|const|class)/.test(text));
const calls = ['proto/varve/records', 'proto/varve/v1']
  .flatMap((folder) => filesUnder(folder, ['.proto']))
  .flatMap(({ text }) => text.match(/^ *rpc /gm) ?? []);

test.each([
  ['names of varve/client', 268, client.length],
  ['values of varve/client', 10, values.length],
  ['methods of varve/client', 197, count(client, METHOD)],
  ['methods of Admin', 83, count(named(/Methods$/), METHOD)],
  ['fields of options', 160, count(named(/Options?$/), FIELD)],
  ['names of varve/testing', 11, testing.length],
  ['names of varve', 7, server.length],
  ['commands', 105, commandsOf(buildProgram({ output: { columns: 80 } } as never))],
  ['public gRPC calls', 104, calls.length],
  ['settings of a node', 187, settingsOf(Object.values(allSettings))],
  ['settings of a topic', 50, settingsOf([topicLogSettings, inertTopicSettings])],
])('the %s are at most %i', (_, ceiling, found) => {
  expect(found).toBeLessThanOrEqual(ceiling);
  expect(found, 'the ceiling follows the count down').toBeGreaterThan(0.9 * ceiling);
});

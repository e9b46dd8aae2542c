// Tests run the code blocks of the manual. This checks the names in its sentences and tables.
import type { Command } from 'commander';
import { expect, test } from 'vitest';
import { buildProgram } from '../../src/cli/program.ts';
import { readPage, usersPages } from '../support/examples.ts';
import { filesUnder, withoutComments } from './source-files.ts';

const manual = usersPages().map(readPage).join('\n');
const namesIn = (text: string, pattern: RegExp): string[] =>
  [...new Set(text.match(pattern))].sort();

function exists(command: Command, [word, ...rest]: string[]): boolean {
  if (word === undefined) return true;
  if (command.commands.length > 0 && /^[a-z]/.test(word)) {
    return word
      .split('|')
      .every((name) => command.commands.some((each) => each.name() === name && exists(each, rest)));
  }
  const flag = /^--(?!help$)[a-z-]+/.exec(word)?.[0];
  return (!flag || command.options.some(({ long }) => long === flag)) && exists(command, rest);
}

test('each command that the manual names exists, and has those options', () => {
  const program = buildProgram({ output: { columns: 80 } } as never);
  const lines = namesIn(manual, /(?<=`(?:npx )?varve )(?!is ready).+?(?=`| \| )/g);
  expect(lines.length).toBeGreaterThan(100);
  expect(lines.filter((line) => !exists(program, line.split(' ')))).toEqual([]);
});

test('each metric that the manual names is in the source', () => {
  const source = filesUnder('src', ['.ts'])
    .map(({ text }) => withoutComments(text))
    .join();
  const metrics = namesIn(manual, /\bvarve_(?!cluster\b)\w+[a-z]\b/g);
  expect(metrics.length).toBeGreaterThan(30);
  expect(metrics.filter((name) => !source.includes(`'${name}'`))).toEqual([]);
});

test('the manual explains each alert, and no other', () => {
  const alerts = namesIn(readPage('deploy/prometheus/alerts.yaml'), /(?<=alert: )\w+/g);
  expect(namesIn(readPage('src/manual/operating/alerts.md'), /(?<=^\| `)\w+/gm)).toEqual(alerts);
});

test("the chart's alerts are a copy of deploy/prometheus/alerts.yaml", () => {
  expect(readPage('deploy/helm/files/alerts.yaml')).toBe(readPage('deploy/prometheus/alerts.yaml'));
});

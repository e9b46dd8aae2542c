import { expect, test } from 'vitest';
import { codeOnly, filesUnder } from './source-files.ts';

const sources = filesUnder('src', ['.ts']);

const usersOf = (name: RegExp): string[] =>
  sources.filter(({ text }) => name.test(codeOnly(text))).map(({ path }) => path);

const isOutsideCluster = (path: string): boolean => !path.startsWith('src/client/cluster/');

test('only client/cluster watches the brokers of a client for silence and fencing', () => {
  const users = usersOf(/\b(SilenceWatch|[fF]enceWatch)\b/);
  expect(users.length).toBeGreaterThan(2);
  expect(users.filter(isOutsideCluster)).toEqual([]);
});

test('no other part of the client opens a stream by itself', () => {
  const users = usersOf(/\bopenStream\b/).filter((path) => path.startsWith('src/client/'));
  expect(users.length).toBeGreaterThan(0);
  expect(users.filter(isOutsideCluster)).toEqual([]);
});

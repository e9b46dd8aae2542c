import { expect, test } from 'vitest';
import { readSettingsFile, readYaml } from '../../../../src/base/config/settings-file.ts';

const read = async (text: string) =>
  Object.fromEntries(
    [...(await readSettingsFile('varve.yaml', text))].map(([key, { text: value }]) => [key, value]),
  );

test('dotted and nested keys mean the same', async () => {
  const text = 'log.segment.bytes: 64MiB\nlog:\n  flush.interval.ms: 5\n  retention:\n    ms: 7d\n';
  expect(await read(text)).toEqual({
    'log.segment.bytes': '64MiB',
    'log.flush.interval.ms': '5',
    'log.retention.ms': '7d',
  });
});

test('a scalar stays the text that is written', async () => {
  const text = 'a: 0x10\nb: 010\nc: yes\nd: 1e3\ne: "007"\nf: 2026-01-01\ng: ""\nh: "null"\n';
  expect(await read(text)).toEqual({
    a: '0x10',
    b: '010',
    c: 'yes',
    d: '1e3',
    e: '007',
    f: '2026-01-01',
    g: '',
    h: 'null',
  });
});

test('a list is its items with commas between', async () => {
  expect(await read('voters:\n  - a:1\n  - b:2\npolicy: [delete, compact]\nnone: []\n')).toEqual({
    voters: 'a:1,b:2',
    policy: 'delete,compact',
    none: '',
  });
});

test('JSON is read too, also with tabs', async () => {
  expect(await read('{\n\t"log": {\n\t\t"segment.bytes": 14\n\t},\n\t"fsync": true\n}')).toEqual({
    'log.segment.bytes': '14',
    fsync: 'true',
  });
});

test('aliases work, and every reader keeps a number as it is written', async () => {
  const text = 'a: &x { b: 00123 }\nc: *x\n007: 1e3';
  expect(await read(text)).toEqual({ 'a.b': '00123', 'c.b': '00123', '007': '1e3' });
  const [a, c] = [{ b: '00123' }, { b: '00123' }];
  expect(await readYaml('access.file', 'access.yaml', text)).toEqual({ a, c, '007': '1e3' });
});

test('a section may stand twice, but no setting', async () => {
  const text = 'a:\n  b: { c: 1 }\nd: !!int 2\na:\n  b: { e: 3 }\n';
  expect(await read(text)).toEqual({ 'a.b.c': '1', 'a.b.e': '3', d: '2' });
  await expect(read(`${text}a: { b: { c: 4 } }`)).rejects.toThrow('"c" is already at varve.yaml:2');
});

test('a file without settings is fine', async () => {
  expect(await read('')).toEqual({});
  expect(await read('# nothing yet\n')).toEqual({});
});

test('every value knows its line and column', async () => {
  const given = await readSettingsFile('varve.yaml', 'a: 1\nb:\n  c: 2\n');
  expect(given.get('a')?.origin).toBe('varve.yaml:1:1');
  expect(given.get('b.c')?.origin).toBe('varve.yaml:3:3');
});

test.each([
  ['a: [1, 2', /^varve.yaml:1:9: file: /],
  ['a: 1\na: 2', /^varve.yaml:2:1: file: "a" is already at varve.yaml:1$/],
  ['a.b: 1\na:\n  b: 2', /^varve.yaml:3:3: a.b: stands already at varve.yaml:1:1$/],
  ['a:\n', /^varve.yaml:1:1: a: has no value/],
  ['a: null', /^varve.yaml:1:1: a: has no value/],
  ['- 1', /^varve.yaml:1:1: file: has no settings/],
  ['hello', /^varve.yaml:1:1: file: has no settings/],
  ['a: *x', /^varve.yaml:1:1: file: no anchor "x"/],
  ['a: [[1]]', /^varve.yaml:1:1: a: has an item/],
  ['a: ["x,y"]', /^varve.yaml:1:1: a: has an item/],
  ['? {a: 1}\n: 2', /^varve.yaml:1:3: file: a key must be a plain text/],
  ['a: 1\n---\nb: 2', /^varve.yaml:2:1: file: /],
  ['a: !secret 1', /^varve.yaml:1:4: file: /],
])('%j is refused with file, line and column', async (text, message) => {
  await expect(read(text)).rejects.toThrow(message);
});

test.for(['\r', '\r\n'])('%j ends a line, and a comment', async (end) => {
  const text = ['# first', 'a: x', 'b: y', ''].join(end);
  expect(await read(text)).toEqual({ a: 'x', b: 'y' });
  expect(await readYaml('access.file', 'access.yaml', text)).toEqual({ a: 'x', b: 'y' });
  await expect(read(`${text}a: z`)).rejects.toThrow('varve.yaml:4:1');
});

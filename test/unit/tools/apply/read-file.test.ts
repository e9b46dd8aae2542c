import { expect, test } from 'vitest';
import { formatYaml, parseYaml } from '../../../../src/base/config/yaml-value.ts';
import { parseDeclarations, readDeclarations } from '../../../../src/tools/apply/read-file.ts';

const parse = (text: string, encoding?: BufferEncoding) =>
  parseDeclarations('f', Buffer.from(text, encoding));

test.each([
  ['# nothing', /f:1: the file is empty/],
  ['topics:\n  a:\n  a:', /f:3: "a" is already at f:2/],
  ['topics:\n  a.b:\nstores:\n  a_b:', /f:4: .*also declared at f:2/],
  ['topics:\n\ta:', /f:2: /],
  ['topics:\n---\nqueues:', /f:2: a second document/],
  ['topics:\n  - a', /f:1: topics must be a map, not a list/],
  ['topics:\n  __a:', /f:2: .*internal/],
  ['topics:\n  a:\n    partitions: 3', /f:3: .*partitionCount/],
  ['topics:\n  a:\n    partitionCount: 0', /f:3: .*at least 1/],
  ['topics:\n  a:\n    configs:\n      retention.ms: soon', /f:4: retention.ms/],
  ['topics:\n  a:\n    configs:\n      retention.ms:', /f:4: .*not empty/],
  ['topics:\n  a:\n    configs: { key.index: events }', /f:3: the sections/],
  ['stores:\n  a:\n    configs: { retention.ms: 1d }', /f:3: .*needs retention.ms=-1/],
  ['stores:\n  a:\n    configs: { copy.incomplete: false }', /f:3: .*leave it out/],
  ['queues:\n  q: { topics: a, lockMs: 1 }', /f:2: the lock/],
  ['queues:\n  q:', /f:2: the number of topics/],
  ['acls:\n  - user: *\n    admin: true', /f:2: .*in quotes/],
  ['acls:\n  - { user: a, admin: true, deny: yes }', /f:2: deny must be true or false/],
  ['acls:\n  - { user: a, admin: true, host: here }', /f:2: host/],
  ['quotas:\n  - { ip: 127.0.0.1, producerByteRate: 1 }', /f:2: connectionCreationRate is for/],
  ['prefixes: [""]', /f:1: a prefix/],
  ['x-a: &a [*a]', /f:1: no anchor/],
  ['```yaml\ntopics:\n```', /f:1 has a code fence/],
  ['topics:\n  a:\u00a0{}\n  b: {}', /f:2 has a no-break space/],
  ['// mine\n{\n"topics": {}\n}', /comment with #/],
  ['queues:\n  q: { topics: a, deadLetters: false }', /f:2: .*cannot be turned off/],
  ['x-a: &a off\nqueues: { q: { topics: a, deadLetters: *a } }', /f:2: .*cannot be turned off/],
  ['topics:\n  a:\n    configs: { log.retention.ms: 1 }', /did you mean retention.ms$/],
  ['topics:\n  a:\n    configs: { log.retention.hours: 1 }', /mean retention.ms, which is in ms/],
  ['constructor: 1', /f:1: the file has no field/],
])('%j is refused with its line', (text, message) => {
  expect(() => parse(text)).toThrow(message);
});

test('size, nesting, aliases and the product of a grant have limits', async () => {
  async function* endless() {
    for (;;) yield Buffer.alloc(65_536, '#');
  }
  await expect(readDeclarations('f', endless())).rejects.toThrow('4 MiB');
  for (const depth of [20, 20_000])
    for (const text of [
      `${'['.repeat(depth)}${']'.repeat(depth)}`,
      `${'- '.repeat(depth)}a\nb`.slice(0, depth > 20 ? undefined : -2),
    ])
      expect(() => parse(text)).toThrow(/^f.*16 levels/);
  const doubling = Array.from({ length: 40 }, (_, n) => `x-${n}: &a${n + 1} [*a${n}, *a${n}]`);
  expect(() => parse(['x-: &a0 a', ...doubling].join('\n'))).toThrow('500000 values');
  const many = Array(500).fill('a');
  expect(() =>
    parse(JSON.stringify({ acls: [{ user: 'a', producer: many, host: many }] })),
  ).toThrow('200000 ACLs');
});

test('names stay text, own fields win over merged ones, and the encodings of Windows are read', () => {
  const text =
    'x-usual: &usual { partitionCount: 3, replicationFactor: 2 }\ntopics:\n  007: { partitionCount: 1, <<: *usual }\n  null: *usual # é\n';
  expect(parse(text).topics).toMatchObject([
    { name: '007', partitionCount: 1, replicationFactor: 2 },
    { name: 'null', partitionCount: 3 },
  ]);
  for (const encoding of ['utf8', 'utf16le'] as const)
    expect(parse(`\ufeff${text.replaceAll('\n', '\r\n')}`, encoding)).toEqual(parse(text));
  expect(() => parse(text, 'latin1')).toThrow('f:4: save the file as UTF-8');
});

test.for([
  ['perKey:', {}],
  ['perKey: {}', {}],
  ['perKey: null', undefined],
  ['perKey: ~', undefined],
  ['x-none: &none null\n    perKey: *none', undefined],
])('%s', ([line, perKey]) => {
  expect(parse(`queues:\n  q:\n    topics: a\n    ${line}`).queues[0].spec.perKey).toEqual(perKey);
});

test('a list of too many values is refused before it is parsed', () => {
  // The parser would report the missing bracket.
  expect(() => parse(`[${'a,'.repeat(2_000_000)}`)).toThrow('500000 values');
});

test('a printed file has no control characters, and means the same', () => {
  const user = `a\u001b[2J\u009b\u202e\n${'long '.repeat(20)}`;
  const text = formatYaml({ [user]: [user] });
  expect(text.trimEnd()).toMatch(/^[ -~]+$/);
  expect(parseYaml('f', text).record((each) => each.texts())).toEqual({ [user]: [user] });
});

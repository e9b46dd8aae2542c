import { expect, test } from 'vitest';
import { memoryEnv } from '../../../../src/base/env/memory-env.ts';
import { readAccessFile } from '../../../../src/server/security/access-file.ts';
import { AuditFile } from '../../../../src/server/security/audit-file.ts';

async function read(text: string, password = 'from a file\n') {
  const { files } = memoryEnv();
  for (const [path, content] of [
    ['/access.yaml', text],
    ['/ann', password],
  ])
    await (await files.open(path, 'create')).write(0, [Buffer.from(content)]);
  return await readAccessFile('/access.yaml', files);
}

test.each([
  ['secret\n\n', 'secret'],
  ['\ufeff\r\nsecret\r\n \r\n', 'secret'],
  [' with spaces \n', ' with spaces '],
  ['two\nlines\n', 'two\nlines'],
])('the password in the file %j is %j', async (text, password) => {
  expect((await read('users: { ann: { passwordFile: ann } }', text)).users).toEqual([
    ['ann', password],
  ]);
});

test('a file has users, with their passwords or the files of those, and grants', async () => {
  const text =
    'users: { ann: { passwordFile: ann }, bob: "007" }\ngrants:\n  - { user: ann, group: [a, b*] }';
  expect(await read(text)).toMatchObject({
    revision: 1,
    users: [
      ['ann', 'from a file'],
      ['bob', '007'],
    ],
    acls: [
      { name: 'a', pattern: 'literal' },
      { name: 'b', pattern: 'prefixed' },
    ],
  });
});

test('a name or a password may look like a number', async () => {
  const text =
    'revision: 2\nusers: { 00123: 0042 }\ngrants: [{ user: 00123, group: g, deny: true }]';
  expect(await read(text)).toMatchObject({
    revision: 2,
    users: [['00123', '0042']],
    acls: [{ principal: 'User:00123', permission: 'deny' }],
  });
});

test.each([
  ['hunter2', 'may have only'],
  ['hunter2: x', 'may have only'],
  ['revision: 0', 'revision must be'],
  ['users: [hunter2]', 'users must map'],
  ['users:\n  ann:hunter2', 'users must map'],
  ['users: { ann:hunter2 }', 'user number 1'],
  ['users: { ann: "" }', 'needs a password'],
  ['users: { ann: { password: hunter2 } }', 'needs a password'],
  ['users: { ann: { passwordFile: nowhere } }', 'ENOENT'],
  ['users:\n  ann: *hunter2', 'not valid YAML'],
  ['users:\n  ann: !hunter2', 'not valid YAML'],
  ['users:\n  ann: "hunter2', '/access.yaml:2'],
  ['users: { ann: a, ann: hunter2 }', 'not valid YAML'],
  ['users: { ANONYMOUS: hunter2 }', 'reserved'],
  ['grants: { user: ann }', 'must be a list'],
  ['grants: [null]', 'needs a user'],
  ['grants: [{ user: ann }]', 'names no right'],
  ['grants: [{ user: ann, admin: true, denied: true }]', 'no field "denied"'],
  ['grants: [{ user: ann, admin: no }]', 'true or false'],
  ['grants: [{ user: ann, consumer: {} }]', 'a text or a list'],
  ['grants: [{ user: ann, topic: t }]', 'needs an operation'],
  ['grants: [{ user: ann, consumer: t, operation: Write }]', 'two grants'],
  ['grants: [{ user: ann, topic: t, operation: Fly }]', 'no operation "Fly"'],
  ['grants: [{ user: ann, admin: true, host: office }]', 'must be an IP address'],
  ['grants: [{ user: ann, admin: true, host: [] }]', 'names no right'],
])('%j is refused, and no password is shown', async (text, problem) => {
  const error = await read(text).catch((thrown) => thrown);
  expect([error.name, error.message]).toEqual(['SettingError', expect.stringContaining(problem)]);
  expect(error.message).not.toContain('hunter2');
});

test('the audit file keeps its newest lines in order, in ten files at most', async () => {
  const { files } = memoryEnv();
  const file = new AuditFile('/audit', 30, { files });
  for (let at = 0; at < 100; at++) {
    file.sink({ at, text: 'a\nb' });
    await file.written();
  }
  const names = await files.list('/');
  const texts = await Promise.all(names.toReversed().map((name) => files.readFile(`/${name}`)));
  const kept = Buffer.concat(texts)
    .toString()
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line).at);
  expect([names.length, kept]).toEqual([10, Array.from({ length: 20 }, (_, at) => 80 + at)]);
});

test('lines that cannot be written are counted, and later ones arrive', async () => {
  const { files } = memoryEnv();
  let lost = 0;
  const file = new AuditFile('/logs/audit', 1e6, { files, onLost: (lines) => (lost += lines) });
  file.sink({ at: 1 });
  await file.written();
  await files.makeDirectory('/logs');
  file.sink({ at: 2 });
  await file.written();
  expect([lost, Buffer.from(await files.readFile('/logs/audit')).toString()]).toEqual([
    1,
    '{"at":2}\n',
  ]);
});

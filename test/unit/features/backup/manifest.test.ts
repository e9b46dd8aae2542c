import { hash } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { seal, unseal } from '../../../../src/features/backup/manifest.ts';

const content = { keyHash: 'abc' };
const gzip = gzipSync(JSON.stringify(content)).toString('base64');
const sealed = (fields: string) =>
  Buffer.from(`{"sha256":"${hash('sha256', fields)}",${fields}}\n`);

test.for([`"format":1,"keyHash":"abc"`, `"format":2,"gzip":"${gzip}"`])(
  'a stored file of an old format is read: %s',
  (fields) => expect(unseal('file', sealed(fields))).toEqual(content),
);

test('a file is written in format 3, and one of a higher format is refused', () => {
  expect(seal(content)).toEqual(sealed(`"format":3,"gzip":"${gzip}"`));
  expect(unseal('file', seal(content))).toEqual(content);
  expect(() => unseal('file', sealed('"format":4'))).toThrow('takes a newer version');
});

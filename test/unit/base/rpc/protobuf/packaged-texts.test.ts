import { globSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { protoTexts } from '../../../../../.ci/build/portable.mjs';
import { callNames } from '../../../../../src/base/rpc/protobuf/proto-codec.ts';
import { protoText } from '../../../../../src/base/rpc/protobuf/proto-text.ts';
import { root } from '../../../../support/examples.ts';

const texts: Record<string, string> = protoTexts(`${root}proto`);

test('the texts that the package carries have the same calls as the files', () => {
  expect(callNames(texts['varve/v1/schedule.proto']!)).toEqual(['Schedule', 'ListSchedules']);
  for (const [file, text] of Object.entries(texts))
    expect(callNames(text)).toEqual(callNames(protoText(file)));
});

test('the package carries each text that the code names, and those that they import', () => {
  const sources = globSync(`${root}src/**/*.ts`).map((file) => readFileSync(file, 'utf8'));
  const named = [...sources, ...Object.values(texts)].flatMap(
    (text) => text.match(/(?<=['"])varve\/[\w/]+\.proto(?=['"])/g) ?? [],
  );
  expect(named).toContain('varve/v1/admin.proto');
  expect(named.filter((file) => !(file in texts))).toEqual([]);
});

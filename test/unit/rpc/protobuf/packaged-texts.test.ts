import { expect, test } from 'vitest';
import { protoTexts } from '../../../../.ci/build/portable.mjs';
import { callNames } from '../../../../src/rpc/protobuf/proto-codec.ts';
import { protoText } from '../../../../src/rpc/protobuf/proto-text.ts';
import { root } from '../../../support/examples.ts';

test('the texts that the package carries have the same calls as the files', () => {
  const texts: Record<string, string> = protoTexts(`${root}proto`);
  expect(callNames(texts['varve/v1/key.proto']!)).toEqual(['Append', 'ReadKey']);
  for (const [file, text] of Object.entries(texts))
    expect(callNames(text)).toEqual(callNames(protoText(file)));
});

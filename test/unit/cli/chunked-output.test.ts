import { expect, test } from 'vitest';
import { ChunkedOutput } from '../../../src/cli/chunked-output.ts';
import { Output } from '../../../src/cli/output.ts';

test.each([
  ['a terminal gets control characters as text', true, 'é\t\\u001b[2J\\u202e\n'],
  ['a pipe gets them as they are', false, 'é\t\u001b[2J\u202e\n'],
])('%s', async (_, isTTY, expected) => {
  let written = '';
  const write = (chunk, done) => {
    written += chunk;
    done();
    return true;
  };
  const output = new ChunkedOutput(new Output({ write, isTTY, on: () => {} }));
  output.add(Buffer.from('é\t\u001b[2J\u202e\n'));
  await output.flush();
  expect(written).toBe(expected);
});

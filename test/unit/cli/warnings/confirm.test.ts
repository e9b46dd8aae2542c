import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { confirm } from '../../../../src/cli/warnings/confirm.ts';

const outcomeOf = (typed: string, isTTY: boolean) =>
  confirm(
    {},
    {
      input: Object.assign(Readable.from([typed]), { isTTY }),
      errors: { isTerminal: true, tell() {} },
      signal: new AbortController().signal,
    },
  ).then(
    () => 'confirmed',
    ({ message }) => message,
  );

test('only a yes that is typed at a terminal confirms a loss', async () => {
  expect(await outcomeOf('y\n', true)).toBe('confirmed');
  for (const typed of ['\n', 'no\n', '']) expect(await outcomeOf(typed, true)).toContain('--yes');
  expect(await outcomeOf('y\n', false)).toContain('--yes');
});

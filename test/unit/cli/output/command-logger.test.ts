import { expect, test } from 'vitest';
import { commandLogger } from '../../../../src/cli/output/command-logger.ts';
import { Output } from '../../../../src/cli/output/output.ts';

function warning({ isTTY = true, json = false, variables = {} }) {
  const chunks = [];
  const errors = new Output({ isTTY, on() {}, write: (chunk) => chunks.push(chunk) > 0 });
  const err = new Error('outer\x1b[2J', { cause: new Error('inner') });
  commandLogger({ errors, variables }, 'info', json).warn({ group: 'a\n\x9b', n: 1, err }, 'hm');
  return chunks.join('');
}

test('a terminal gets text, in which names cannot move the cursor', () => {
  expect(warning({ variables: { NO_COLOR: '1' } }).replace(/^\S+Z /, '')).toBe(
    'WARN  hm group="a\\n\\u009b" n=1\n    outer\\u001b[2J\n    inner\n',
  );
  expect(warning({})).toContain('\x1b[33mWARN');
});

test.each([{ isTTY: false }, { json: true }])('the log is JSON with %o', (options) => {
  expect(JSON.parse(warning(options))).toMatchObject({ level: 'warn', msg: 'hm', n: 1 });
});

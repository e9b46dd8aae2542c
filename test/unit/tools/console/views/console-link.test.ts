import { expect, test } from 'vitest';
import { consoleLink } from '../../../../../src/tools/console/views/console-link.ts';

test.each([
  ['http://127.0.0.1:9645/', '127.0.0.1', 'http://127.0.0.1:9645/'],
  ['https://0.0.0.0:9644/', 'node-2.test', 'https://node-2.test:9644/'],
  ['https://[::]:9644/', '2001:db8::2', 'https://[2001:db8::2]:9644/'],
  ['https://192.0.2.2:9644/', 'node-2.test', 'https://192.0.2.2:9644/'],
  ['http://127.0.0.1:9644/', 'node-2.test', null],
  [undefined, 'node-2.test', null],
])('the console at %s on %s has the link %s', (listening, host, link) => {
  expect(consoleLink(listening, host)).toBe(link);
});

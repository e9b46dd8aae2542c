import { expect, test } from 'vitest';
import { filesUnder } from './source-files.ts';

/** The events in a topic's life, and the method of `TopicListener` for those that have one. */
const EVENTS = {
  created: null,
  'partitions added': null,
  deleted: 'onDeleted',
  undeleted: null,
  'before a purge': 'purgeBlocker',
  purged: 'onPurged',
  restored: 'onRestored',
  retention: 'retainedFrom',
  'key erased': null,
  compaction: null,
  'rights revoked': null,
  'disk full': null,
};

const files = filesUnder('src', ['.ts', '.md']);
const textOf = (name: string) => files.find(({ path }) => path === `src/core/broker/${name}`)!.text;
const services = files.find(({ path }) => path === 'src/server/wiring/node-broker.ts')!.text;
const listeners = /new TopicListeners\(\s*\[([^\]]+)\]/
  .exec(services)![1]
  .match(/\w+/g)!
  .map((name) => new RegExp(`const ${name}\\b.* = new (\\w+)`).exec(services)?.[1] ?? name);
const rows = Array.from(
  textOf('topics/README.md').matchAll(/^\| `(\w+)` \| (.+?) \| (.+) \|$/gm),
  ([, listener, event, text]) => ({ listener, event, text }),
);

test('src/core/broker/topics/README.md has a row for each listener and event', () => {
  expect(rows.map(({ listener, event }) => `${listener}: ${event}`)).toEqual(
    listeners.flatMap((listener) => Object.keys(EVENTS).map((event) => `${listener}: ${event}`)),
  );
});

test.each(listeners)('the rows of %s name exactly the methods that it has', (name) => {
  const source = files.find(
    ({ path, text }) =>
      /^src\/(core\/broker|features)\//.test(path) && text.includes(`export class ${name} `),
  )!.text;
  for (const { listener, event, text } of rows) {
    const method = EVENTS[event];
    if (listener !== name || !method) continue;
    const hasMethod = new RegExp(`^  (async )?${method}\\(`, 'm').test(source);
    expect(text.includes(`\`${method}\``), method).toBe(hasMethod);
  }
});

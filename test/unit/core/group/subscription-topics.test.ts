import { expect, test } from 'vitest';
import { hashOfTopics } from '../../../../src/core/group/subscription-topics.ts';
import { groupWith, join, topic, topicsOf } from './modern-fixtures.ts';

const a = topic('a', 3);
const b = topic('b', 2);

function groupOf(names) {
  const group = groupWith(topicsOf(a, b));
  group.ask(join('m', names));
  return group.state;
}

test('the hash changes with what concerns the subscribed topics, and with nothing else', () => {
  const group = groupOf(['a']);
  const hash = (...all) => hashOfTopics(group, topicsOf(...all));
  const before = hash(a, b);
  expect(hash({ ...a }, { ...b, partitionCount: 9 })).toBe(before);
  expect(hash(a)).toBe(before);
  const others = [
    hash(),
    hash({ ...a, partitionCount: 4 }),
    hash(topic('a', 3, 99)),
    hash({ ...a, racks: [['r1']] }),
  ];
  expect(new Set([before, ...others]).size).toBe(5);
  expect(hash()).toBe(0n);
});

test('the hash does not depend on who subscribes to what', () => {
  const together = hashOfTopics(groupOf(['a', 'b']), topicsOf(a, b));
  const group = groupWith(topicsOf(a, b));
  group.ask(join('m', ['b']));
  group.ask(join('n', ['a', 'b', 'missing']));
  expect(hashOfTopics(group.state, topicsOf(b, a))).toBe(together);
});

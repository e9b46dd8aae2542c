import { expect, test } from 'vitest';
import { decided, INITIAL, stateAfter } from './entity-model.ts';
import { lacksOnlyErased } from './erasing.ts';
import { keyViolationsOf } from './key-checkers.ts';
import { KeyHistory, type Version } from './key-history.ts';
import { EVENTS, TABLE } from './key-topics.ts';

/** A history of the key `a`, written by hand. */
function story(topic = EVENTS) {
  const history = new KeyHistory();
  const log = history.logOfKey(topic, 'a');
  const at = (version: Version) => new Map([['a', version]]);
  const send = (id: string, expected?: Version, value: string | null = id) => {
    const conditions = expected === undefined ? new Map() : at(expected);
    return history.begin({ id, topic, records: [{ key: 'a', value }], conditions });
  };
  const store = ({ id, records }) => log.push({ ...records[0], id, offset: log.length }) - 1;
  const append = (...given: Parameters<typeof send>) => {
    const write = send(...given);
    const offset = store(write);
    history.succeeded(write, at(given[2] === null && topic.isTable ? 'none' : offset));
    return write;
  };
  const see = (version: Version, began = history.now()) =>
    history.observe('a read', topic, began, at(version));
  const erase = (id: string) => append(id, undefined, null);
  const recordsAt = (offsets: number[]) => offsets.map((offset) => log[offset]!);
  const read = (...offsets: number[]) =>
    history.read(
      { what: '', topic, key: 'a', after: -1, records: recordsAt(offsets) },
      history.now(),
      offsets.at(-1) ?? 'empty',
    );
  const follow = (...offsets: number[]) =>
    history.subscriptions.push({ topic, key: 'a', records: recordsAt(offsets) });
  const command = (id: string, state: number) =>
    store({ ...send(id), records: [{ key: 'a', value: decided(id, state) }] });
  const load = (version: Version, state: number) =>
    history.states.push({ what: '', topic, key: 'a', version, state });
  return { history, topic, at, send, store, append, see, erase, read, follow, command, load };
}

type Story = ReturnType<typeof story>;

const checkersOf = ({ history }: Story) => keyViolationsOf(history).map(({ checker }) => checker);

test('calls that overlap may take effect in any order, and an unknown outcome may be either', () => {
  const s = story(TABLE);
  const began = s.history.now();
  s.append('1', 'none');
  s.see('none', began);
  s.send('lost');
  const late = s.send('late');
  s.see(0);
  s.store(late);
  s.append('2', 1, null);
  s.see('none');
  s.history.watches.push({ topic: TABLE, key: 'a', versions: ['none', 1, 'none'] });
  expect(checkersOf(s)).toEqual([]);
});

test('an erasure hides the older events from readers, subscribers and entities', () => {
  const s = story();
  s.read();
  s.append('1');
  s.append('2');
  s.erase('3');
  s.read();
  s.command('4', INITIAL);
  s.read(3);
  s.store({ ...s.send('unknown outcome', undefined, null), id: 'drawn' });
  s.follow(0, 2, 3, 4);
  s.follow(3);
  s.load(0, stateAfter(INITIAL, '1'));
  s.load(2, INITIAL);
  expect(checkersOf(s)).toEqual([]);
});

test('a replica may lack erased events, and nothing else', () => {
  const s = story();
  for (const id of '0123') id === '2' ? s.erase(id) : s.append(id);
  const log = s.history.logOfKey(EVENTS, 'a');
  const check = lacksOnlyErased(s.history);
  const without = (offset: number) => check(log.toSpliced(offset, 1));
  expect([0, 2, 3].map(without)).toEqual([[], ['a'], ['a']]);
  expect(check(log.with(0, { ...log[0]!, value: 'other' }))).toEqual(['a']);
});

test.each<[string, string, (s: Story) => unknown]>([
  ['two winners', 'conditionsHeld', (s) => [s.append('1', 'none'), s.append('2', 'none')]],
  ['a repeat stored again', 'appendsAreStoredOnce', (s) => s.store(s.append('1'))],
  ['a lost success', 'appendsAreStoredOnce', (s) => s.history.succeeded(s.send('1'), s.at(0))],
  [
    'a stored conflict',
    'appendsAreStoredOnce',
    (s) => s.history.conflicted(s.append('1'), s.at(0)),
  ],
  ['an invented record', 'appendsAreWhole', (s) => s.store({ id: '1', records: [{ key: 'a' }] })],
  ['another version', 'toldVersionsAreStored', (s) => s.history.succeeded(s.append('1'), s.at(1))],
  ['a stale read', 'keysAreLinearizable', (s) => [s.append('1'), s.see('none')]],
  ['a read of the future', 'keysAreLinearizable', (s) => [s.see(0), s.append('1')]],
  ['a read of a lost record', 'keysAreLinearizable', (s) => [s.send('1'), s.see(0)]],
  [
    'a read that goes back',
    'keysAreLinearizable',
    (s) => [s.store(s.send('1')), s.see(0), s.see('none')],
  ],
  [
    'a skipped event',
    'readersSeeTheLog',
    (s) => {
      s.append('1');
      s.append('2');
      const records = [{ offset: 1, value: '2' }];
      s.history.readings.push({ what: '', topic: s.topic, key: 'a', after: -1, upTo: 1, records });
    },
  ],
  [
    'an invented marker',
    'appendsAreWhole',
    (s) => s.store({ id: '1', records: [{ key: 'a', value: null }] }),
  ],
  [
    'a read of erased events',
    'keysAreLinearizable',
    (s) => [s.append('1'), s.erase('2'), s.read(0)],
  ],
  [
    'erased events among new ones',
    'readersSeeTheLog',
    (s) => [s.append('1'), s.erase('2'), s.append('3'), s.read(0, 2)],
  ],
  ['an erasure that nobody made', 'keysAreLinearizable', (s) => [s.append('1'), s.read()]],
  ['no version after an erasure', 'keysAreLinearizable', (s) => [s.erase('1'), s.see('none')]],
  [
    'a subscriber that skips',
    'subscribersMissNothing',
    (s) => [s.append('1'), s.append('2'), s.follow(1)],
  ],
  ['an event got twice', 'subscribersMissNothing', (s) => [s.append('1'), s.follow(0, 0)]],
  [
    'an untold erasure',
    'subscribersMissNothing',
    (s) => [s.append('1'), s.erase('2'), s.append('3'), s.follow(0, 2)],
  ],
  [
    'a decision on an old state',
    'commandsSawTheTrueState',
    (s) => [s.append('1'), s.command('2', INITIAL)],
  ],
  [
    'a state that outlasts an erasure',
    'statesFollowFromTheLog',
    (s) => [s.append('1'), s.erase('2'), s.load(1, stateAfter(INITIAL, '1'))],
  ],
  [
    'a watcher that goes back',
    'watchersGoForward',
    (s) => [
      s.append('1'),
      s.history.watches.push({ topic: s.topic, key: 'a', versions: [0, 'none'] }),
    ],
  ],
])('%s is found by %s', (_, checker, play) => {
  const s = story();
  play(s);
  expect(checkersOf(s)).toEqual([checker]);
});

import { expect, test } from 'vitest';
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
    history.succeeded(write, at(given[2] === null ? 'none' : offset));
    return write;
  };
  const see = (version: Version, began = history.now()) =>
    history.observe('a read', topic, began, at(version));
  return { history, topic, at, send, store, append, see };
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

import { expect, test } from 'vitest';
import { PacedSender } from '../../../../../src/core/quorum/peers/paced-sender.ts';
import type { RaftMessage } from '../../../../../src/core/raft/messages.ts';
import { at, e } from '../../../../support/driven-raft-node.ts';

const appendOf = (bytes: number): RaftMessage => ({
  kind: 'append',
  epoch: e(1),
  prev: at(0, 0),
  commitIndex: 0,
  entries: [{ ...at(1, 1), kind: 'command', bytes: new Uint8Array(bytes) }],
});

function sending() {
  const turns: (() => void)[] = [];
  const sent: string[] = [];
  const sender = new PacedSender({
    after: () => expect.unreachable(),
    nextTurn: (fn) => void turns.push(fn),
  });
  const send = (name: string, message: RaftMessage): void =>
    sender.send({ send: () => void sent.push(name) }, message);
  return { turns, sent, send };
}

test('a large entry for many members leaves in order over several turns, and a heartbeat at once', () => {
  const { turns, sent, send } = sending();
  for (const name of 'abcde') send(name, appendOf(600_000));
  send('small', appendOf(1));
  send('heartbeat', { kind: 'heartbeat', epoch: e(1), commitIndex: 0, round: 0 });
  const byTurn = [sent.splice(0)];
  for (const turn of turns) {
    turn();
    byTurn.push(sent.splice(0));
  }
  expect(byTurn).toEqual([
    ['a', 'b', 'heartbeat'],
    ['c', 'd'],
    ['e', 'small'],
  ]);
});

test('small entries take no turn', () => {
  const { turns, sent, send } = sending();
  for (let member = 0; member < 100; member++) send(`${member}`, appendOf(1_000));
  expect([sent.length, turns.length]).toEqual([100, 0]);
});

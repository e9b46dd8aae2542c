import { expect, test } from 'vitest';
import { ClassicMember } from '../../../../src/core/group/classic-member.ts';

const bytes = (text) => Buffer.from(text);
const facts = {
  instanceId: null,
  clientId: 'c',
  clientHost: 'h',
  rebalanceTimeoutMs: 30,
  sessionTimeoutMs: 10,
  protocols: [
    { name: 'range', metadata: bytes('r') },
    { name: 'sticky', metadata: bytes('s') },
  ],
};

const protocolsAre = (...protocols) => ({
  ...facts,
  protocols: protocols.map(([name, metadata]) => ({ name, metadata: bytes(metadata) })),
});

test('a member that waits has no session to lose; each word from it begins a new one', () => {
  const member = new ClassicMember('m', facts);
  const told = [];
  expect(member.awaitJoin((response) => told.push(response), 5)).toBeNull();
  // Nobody has told it yet that it is a member, so it may be gone for good.
  expect(member.deadlineMs).toBe(300_005);
  member.respondToJoin('joined', 50);
  expect([told, member.isJoining, member.deadlineMs]).toEqual([['joined'], false, 60]);
  member.awaitSync((response) => told.push(response));
  member.heardAt(55);
  expect(member.deadlineMs).toBe(Number.POSITIVE_INFINITY);
  member.respondToSync('part', 70);
  member.respondToSync('again', 75);
  expect([told, member.deadlineMs]).toEqual([['joined', 'part'], 80]);
  member.heardAt(90);
  expect(member.deadlineMs).toBe(100);
  member.awaitJoin(() => {}, 95);
  expect(member.deadlineMs).toBe(Number.POSITIVE_INFINITY);
});

test('who asks again takes the place of its earlier question', () => {
  const member = new ClassicMember('m', facts);
  const [first, second] = [() => {}, () => {}];
  member.awaitJoin(first, 0);
  expect(member.awaitJoin(second, 0)).toBe(first);
  member.awaitSync(first);
  expect(member.awaitSync(second)).toBe(first);
});

test('a member says the same only with the same protocols in the same order', () => {
  const member = new ClassicMember('m', facts);
  expect(member.saysAgain(protocolsAre(['range', 'r'], ['sticky', 's']))).toBe(true);
  expect(member.saysAgain(protocolsAre(['sticky', 's'], ['range', 'r']))).toBe(false);
  expect(member.saysAgain(protocolsAre(['range', 'r'], ['sticky', 'other']))).toBe(false);
  expect(member.saysAgain(protocolsAre(['range', 'r']))).toBe(false);
});

test('what the log keeps of a member makes the same member, with a new session', () => {
  const member = new ClassicMember('m', { ...facts, instanceId: 'i' });
  member.assignment = bytes('part');
  const restored = ClassicMember.stored(member.stored('sticky'), 'sticky', 100);
  expect(restored).toMatchObject({ memberId: 'm', instanceId: 'i', deadlineMs: 110 });
  expect([restored.hasSynced, `${restored.assignment}`]).toEqual([true, 'part']);
  expect(restored.stored('sticky')).toEqual(member.stored('sticky'));
  // It is known that there is such a member: it may take its time to join again.
  restored.awaitJoin(() => {}, 100);
  expect(restored.deadlineMs).toBe(Number.POSITIVE_INFINITY);
});

import { expect, test } from 'vitest';
import { Errors } from '../../../../src/base/model/errors.ts';
import { ClassicGroup } from '../../../../src/core/group/classic-group.ts';

const NONE = 'NONE';

/** A group, and what its members are told. */
class GroupWorld {
  nowMs = 0;
  stored = null;
  told = [];
  refusal = null;
  #ids = 0;

  constructor(settings = {}) {
    this.settings = { maxSize: 3, initialRebalanceDelayMs: 0, ...settings };
    this.begin();
  }

  /** Also what a new coordinator does. */
  begin() {
    const store = (group) => {
      this.stored = group;
    };
    this.group = new ClassicGroup('g', this.settings, store, this.stored, this.nowMs);
  }

  /** The answer is null while the member waits. */
  join(more = {}) {
    const response = { is: null };
    const { protocols = ['range'], ...others } = more;
    const request = {
      memberId: '',
      instanceId: null,
      clientId: 'c',
      clientHost: 'h',
      sessionTimeoutMs: 10,
      rebalanceTimeoutMs: 30,
      protocolType: 'consumer',
      protocols: protocols.map((name) => ({ name, metadata: Buffer.from(more.says ?? 'x') })),
      needsKnownId: false,
      canSkipAssignment: true,
      newMemberId: `m${++this.#ids}`,
      ...others,
    };
    this.group.join(request, this.nowMs, (told) => {
      response.is = { ...told, error: told.error.name };
    });
    return response;
  }

  sync(memberId, generation, assignments = {}, more = {}) {
    const response = { is: null };
    const shares = Object.entries(assignments).map(([id, text]) => [id, Buffer.from(text)]);
    const request = {
      memberId,
      instanceId: null,
      generation,
      protocolType: null,
      protocol: null,
      assignments: new Map(shares),
      ...more,
    };
    this.group.sync(request, this.nowMs, ({ error, assignment }) => {
      response.is = `${error.name} ${Buffer.from(assignment)}`.trim();
    });
    return response;
  }

  heartbeat(memberId, generation, instanceId = null) {
    return this.group.heartbeat({ memberId, instanceId }, generation, this.nowMs).name;
  }

  pass(ms) {
    this.nowMs += ms;
    this.group.expire(this.nowMs);
  }

  /** Two members, m1 leads, both have their part. */
  settled() {
    this.join();
    this.sync('m1', 1, { m1: 'a' });
    const second = this.join();
    this.join({ memberId: 'm1' });
    expect(second.is).toMatchObject({ error: NONE, generation: 2, leaderId: 'm1' });
    this.sync('m1', 2, { m1: 'a', m2: 'b' });
    expect(this.sync('m2', 2).is).toBe('NONE b');
    return this;
  }
}

test('members join, and each gets what the leader assigns', () => {
  const world = new GroupWorld();
  expect(world.join().is).toMatchObject({
    error: NONE,
    memberId: 'm1',
    generation: 1,
    leaderId: 'm1',
    protocol: 'range',
    members: [{ memberId: 'm1', instanceId: null, metadata: Buffer.from('x') }],
  });
  expect(world.sync('m1', 1, { m1: 'all' }).is).toBe('NONE all');
  const second = world.join();
  expect(second.is).toBeNull();
  expect(world.heartbeat('m1', 1)).toBe('REBALANCE_IN_PROGRESS');
  world.join({ memberId: 'm1' });
  expect(second.is).toMatchObject({ generation: 2, leaderId: 'm1', members: [] });
  const waiting = world.sync('m2', 2);
  expect(waiting.is).toBeNull();
  world.sync('m1', 2, { m1: 'half', m2: 'rest' });
  expect(waiting.is).toBe('NONE rest');
  expect([world.heartbeat('m1', 2), world.heartbeat('m2', 1)]).toEqual([
    NONE,
    'ILLEGAL_GENERATION',
  ]);
});

test('a member that is to know its id first joins with it', () => {
  const world = new GroupWorld();
  const asked = world.join({ needsKnownId: true });
  expect(asked.is).toMatchObject({ error: 'MEMBER_ID_REQUIRED', memberId: 'm1', generation: -1 });
  expect(world.group.isAbandoned).toBe(false);
  expect(world.join({ memberId: 'm1' }).is).toMatchObject({ error: NONE, memberId: 'm1' });
  expect(world.join({ memberId: 'who' }).is).toMatchObject({ error: 'UNKNOWN_MEMBER_ID' });
});

test('an id that never comes back is forgotten', () => {
  const world = new GroupWorld();
  world.join({ needsKnownId: true });
  world.pass(10);
  expect(world.group.isAbandoned).toBe(true);
  expect(world.join({ memberId: 'm1' }).is).toMatchObject({ error: 'UNKNOWN_MEMBER_ID' });
});

test('who is silent for too long is out, and the others share its part', () => {
  const world = new GroupWorld().settled();
  world.pass(9);
  expect(world.heartbeat('m1', 2)).toBe(NONE);
  world.pass(1);
  expect(world.heartbeat('m2', 2)).toBe('UNKNOWN_MEMBER_ID');
  expect(world.heartbeat('m1', 2)).toBe('REBALANCE_IN_PROGRESS');
  expect(world.join({ memberId: 'm1' }).is).toMatchObject({ generation: 3 });
});

test('a rebalance goes on without those who do not join again', () => {
  const world = new GroupWorld().settled();
  const third = world.join();
  world.pass(9);
  world.heartbeat('m1', 2);
  world.heartbeat('m2', 2);
  for (let i = 0; i < 3; i++) {
    world.pass(7);
    world.heartbeat('m1', 2);
  }
  expect(third.is).toMatchObject({ error: NONE, generation: 3, leaderId: 'm4' });
  expect(world.heartbeat('m1', 2)).toBe('UNKNOWN_MEMBER_ID');
});

test('a member that joined and never fetches its part is out', () => {
  const world = new GroupWorld().settled();
  const third = world.join({ sessionTimeoutMs: 1_000 });
  world.join({ memberId: 'm1' });
  world.join({ memberId: 'm2' });
  expect(third.is).toMatchObject({ generation: 3 });
  world.sync('m2', 3);
  world.sync('m1', 3, {});
  for (let i = 0; i < 4; i++) {
    world.pass(8);
    world.heartbeat('m1', 3);
    world.heartbeat('m2', 3);
  }
  expect(world.heartbeat('m3', 3)).toBe('UNKNOWN_MEMBER_ID');
});

test('who leaves is out at once, and the last one leaves the group empty', () => {
  const world = new GroupWorld().settled();
  const leave = (...ids) =>
    world.group
      .leave(
        ids.map((memberId) => ({ memberId, instanceId: null })),
        0,
      )
      .map(({ name }) => name);
  expect(leave('m1', 'who')).toEqual([NONE, 'UNKNOWN_MEMBER_ID']);
  expect(world.heartbeat('m2', 2)).toBe('REBALANCE_IN_PROGRESS');
  leave('m2');
  expect(world.group.state).toBe('Empty');
  expect(world.stored).toMatchObject({ generation: 3, members: [], leaderId: null });
});

test('a static member that starts again keeps its part, and its old life is fenced', () => {
  const world = new GroupWorld();
  world.join({ instanceId: 'i' });
  world.sync('m1', 1, { m1: 'all' }, { instanceId: 'i' });
  const again = world.join({ instanceId: 'i' });
  expect(again.is).toMatchObject({ memberId: 'm2', generation: 1, leaderId: 'm2' });
  expect(again.is.skipsAssignment).toBe(true);
  expect(world.heartbeat('m1', 1, 'i')).toBe('FENCED_INSTANCE_ID');
  expect(world.sync('m2', 1, {}, { instanceId: 'i' }).is).toBe('NONE all');
  // An older client would assign anew if it took itself for the leader.
  const older = world.join({ instanceId: 'i', canSkipAssignment: false });
  expect(older.is).toMatchObject({ memberId: 'm3', leaderId: 'm2', skipsAssignment: false });
});

test('a protocol that all have is chosen, most votes first', () => {
  const world = new GroupWorld();
  world.join({ protocols: ['a', 'b'] });
  const second = world.join({ protocols: ['c', 'b', 'a'] });
  const third = world.join({ protocols: ['b', 'a'] });
  world.join({ memberId: 'm1', protocols: ['a', 'b'] });
  expect(second.is).toMatchObject({ protocol: 'b' });
  expect(third.is).toMatchObject({ protocol: 'b' });
  const refused = { error: 'INCONSISTENT_GROUP_PROTOCOL' };
  expect(world.join({ protocols: ['c'] }).is).toMatchObject(refused);
  expect(world.join({ protocolType: 'connect' }).is).toMatchObject(refused);
  expect(world.join({ protocols: [] }).is).toMatchObject(refused);
});

test('a full group takes nobody in', () => {
  const world = new GroupWorld({ maxSize: 2 }).settled();
  expect(world.join().is).toMatchObject({ error: 'GROUP_MAX_SIZE_REACHED' });
  expect(world.heartbeat('m1', 2)).toBe(NONE);
});

test('an empty group may wait for more members before it begins', () => {
  const world = new GroupWorld({ initialRebalanceDelayMs: 5 });
  const first = world.join();
  world.pass(4);
  const second = world.join();
  world.pass(4);
  expect([first.is, second.is]).toEqual([null, null]);
  world.pass(1);
  expect(first.is).toMatchObject({ generation: 1, members: [{}, {}] });
  expect(second.is).toMatchObject({ generation: 1 });
});

test('a leader that joins again starts a rebalance, others with the same words do not', () => {
  const world = new GroupWorld().settled();
  expect(world.join({ memberId: 'm2' }).is).toMatchObject({ generation: 2 });
  expect(world.join({ memberId: 'm1' }).is).toBeNull();
  expect(world.join({ memberId: 'm2' }).is).toMatchObject({ generation: 3 });
  expect(world.join({ memberId: 'm2', says: 'something else' }).is).toBeNull();
});

test('a new coordinator goes on with a settled group, and begins anew in the middle of a rebalance', () => {
  const world = new GroupWorld().settled();
  world.begin();
  expect(world.heartbeat('m2', 2)).toBe(NONE);
  expect(world.sync('m2', 2).is).toBe('NONE b');
  const joined = [world.join({ memberId: 'm1' }), world.join({ memberId: 'm2' })];
  expect(joined[1].is).toMatchObject({ generation: 3 });
  world.begin();
  expect(world.heartbeat('m2', 3)).toBe('REBALANCE_IN_PROGRESS');
  world.join({ memberId: 'm1' });
  expect(world.join({ memberId: 'm2' }).is).toMatchObject({ generation: 4 });
});

test('commits count from members of the generation, and from outside only without members', () => {
  const world = new GroupWorld();
  const commit = (memberId, generation) =>
    world.group.checkCommit({ memberId, instanceId: null }, generation, 0).name;
  expect(commit('', -1)).toBe(NONE);
  world.join();
  expect(commit('m1', 1)).toBe('REBALANCE_IN_PROGRESS');
  world.sync('m1', 1, { m1: 'all' });
  expect(commit('m1', 1)).toBe(NONE);
  expect(commit('m1', 0)).toBe('ILLEGAL_GENERATION');
  expect(commit('', -1)).toBe('UNKNOWN_MEMBER_ID');
  expect(commit('who', 1)).toBe('UNKNOWN_MEMBER_ID');
});

test('who waits is answered when the group is not coordinated here any more', () => {
  const world = new GroupWorld().settled();
  const third = world.join();
  world.group.abandon(Errors.NOT_COORDINATOR, 0);
  expect(third.is).toMatchObject({ error: 'NOT_COORDINATOR' });
});

test('what members say and have is shown while the group is stable', () => {
  const world = new GroupWorld().settled();
  expect(world.group.describe()).toMatchObject({
    state: 'Stable',
    protocol: 'range',
    protocolType: 'consumer',
    members: [{ assignment: Buffer.from('a') }, { assignment: Buffer.from('b'), clientHost: 'h' }],
  });
  world.join();
  expect(world.group.describe()).toMatchObject({
    state: 'PreparingRebalance',
    protocol: '',
    members: [{ assignment: Uint8Array.of() }, {}, {}],
  });
});

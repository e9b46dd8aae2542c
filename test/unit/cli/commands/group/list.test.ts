import { expect, test } from 'vitest';
import { VarveError } from '../../../../../src/client/main.ts';
import { varveAtBroker } from '../../at-broker.ts';
import { varve } from '../../run-varve.ts';

const { run } = await varveAtBroker();

test('groups are listed by name', async () => {
  expect((await run(['group', 'list'])).stdout).toBe('GROUP  STATE  TYPE  COORDINATOR\n');
  expect((await run(['group', 'list', '--json'])).stdout).toBe('[]\n');
  await run(['topic', 'create', 't', '--partitions', '1']);
  for (const group of ['billing', 'audit']) {
    await run(['group', 'reset', group, '--topic', 't', '--to', 'latest']);
  }
  expect(await run(['group', 'list'])).toEqual({
    code: 0,
    stdout: [
      'GROUP    STATE  TYPE     COORDINATOR',
      'audit    Empty  classic            1',
      'billing  Empty  classic            1',
      '',
    ].join('\n'),
    stderr: '',
  });
  const { stdout } = await run(['group', 'list', '--json']);
  expect(JSON.parse(stdout)[0]).toEqual({
    groupId: 'audit',
    state: 'Empty',
    type: 'classic',
    coordinatorId: 1,
  });
});

test('a broker that does not answer is told of, after the groups of the others', async () => {
  const groups = [{ groupId: 'g', state: 'Stable', type: 'consumer', coordinatorId: 1 }];
  const errors = [2, 3].map((id) => new VarveError('NETWORK_EXCEPTION', `node ${id} is silent`));
  const client = { admin: () => ({ listGroups: async () => ({ groups, errors }) }), close() {} };
  const finished = await varve(['group', 'list'], { connect: async () => client });
  expect(finished.code).toBe(1);
  expect(finished.stdout).toContain('g      Stable');
  expect(finished.stderr).toBe('varve: node 2 is silent\nvarve: node 3 is silent\n');
});

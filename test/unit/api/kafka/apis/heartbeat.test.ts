import { expect, test } from 'vitest';
import { ApiError, Errors } from '../../../../../src/base/model/errors.ts';
import { ConnectionWorld } from '../connection-world.ts';

test.each([
  [Errors.COORDINATOR_LOAD_IN_PROGRESS, 0],
  [Errors.NOT_COORDINATOR, 16],
])(
  'a member goes on while its coordinator reads its log, but not without one: %o',
  async (error, code) => {
    const world = await ConnectionWorld.open();
    world.world.broker.services.groups.heartbeat = () => Promise.reject(new ApiError(error));
    const asked = { groupId: 'g', generationId: 1, memberId: 'm', groupInstanceId: null };
    expect(await world.ask('Heartbeat', 4, asked)).toMatchObject({ errorCode: code });
  },
);

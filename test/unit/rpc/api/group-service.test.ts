import { expect, test } from 'vitest';
import { groupMethods } from '../../../../src/rpc/api/group-service.ts';
import { loadProto } from '../../../../src/rpc/protobuf/proto-codec.ts';
import { checkInterfaces, checkMethods, sourceOf } from '../typed-proto.ts';

const root = loadProto('varve/v1/group.proto');

test('the methods are those of the proto', () => {
  checkMethods(root.lookupService('varve.v1.GroupService'), groupMethods);
});

test('the interfaces in TypeScript have the fields of the proto, with their types', () => {
  const source = sourceOf('src/rpc/api/group-messages.ts');
  expect(checkInterfaces(root, source, ['Error'])).toBeGreaterThan(20);
});

test('a commit keeps whether it has a leader epoch, also the first one', () => {
  const { request } = groupMethods.resetOffsets;
  const offset = { topic: 'käufe', partition: 1, offset: 2 ** 40, metadata: 'π' };
  const offsets = [{ ...offset, leaderEpoch: 0 }, offset];
  const decoded = request.decode(request.encode({ groupId: 'g', offsets }));
  expect(decoded).toEqual({ groupId: 'g', offsets });
  expect(decoded.offsets[1]!.leaderEpoch).toBeUndefined();
});

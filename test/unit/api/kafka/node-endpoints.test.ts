import { expect, test } from 'vitest';
import { controllerOf } from '../../../../src/api/kafka/node-endpoints.ts';

const endpoint = (nodeId: number) => ({ nodeId, host: 'h', port: 9092, rack: '' });
const told = (controllerId: number, nodeId: number, reachable: readonly number[]): number =>
  controllerOf({
    broker: { describeCluster: () => ({ controllerId, nodeId }) },
    endpoints: () => reachable.map(endpoint),
  });

test('clients are told a controller that they can reach', () => {
  expect(told(2, 1, [1, 2, 3])).toBe(2);
  // The leader of the metadata has no listener of that name, or is out of service.
  expect(told(2, 1, [1, 3])).toBe(1);
  expect(told(2, 1, [3])).toBe(3);
  expect(told(-1, 1, [1, 3])).toBe(1);
  expect(told(2, 1, [])).toBe(-1);
});

import { expect, test } from 'vitest';
import { DEFAULT_RAFT_CONFIG, validateRaftConfig } from '../../../../src/core/raft/raft-config.ts';

test('the settings of their own accord are in order', () => {
  expect(() => validateRaftConfig(DEFAULT_RAFT_CONFIG)).not.toThrow();
});

test.each([
  ['heartbeatTicks', 0],
  ['quietHeartbeatTicks', 1],
  ['electionTicks', 7],
  ['messageBytesMax', 0],
  ['inFlightMessagesMax', 0.5],
  ['inFlightBytesMax', Number.NaN],
  ['learnerAppendsMax', 0],
  ['uncommittedBytesMax', -1],
  ['entriesKept', -1],
  ['bytesKept', -1],
])('%s is not %d', (name, value) => {
  expect(() => validateRaftConfig({ ...DEFAULT_RAFT_CONFIG, [name]: value })).toThrow(name);
});

import { ByteWriter } from '../../../../src/base/codec/writer.ts';
import { writeString } from '../../../../src/core/coordinator/record-strings.ts';

/** Version 3 of a consumer's subscription to topic `t`. */
export function subscription(owned = [], rack = null) {
  const out = new ByteWriter(64);
  out.int16(3);
  out.int32(1);
  writeString(out, 't');
  out.int32(-1);
  out.int32(1);
  writeString(out, 't');
  for (const number of [owned.length, ...owned, -1]) out.int32(number);
  writeString(out, rack);
  return out.toBytes();
}

/** The JoinGroup request of a cooperative consumer that still reads `owned`. */
export const classicJoin = (memberId, owned = [], more = {}) => ({
  memberId,
  newMemberId: 'old',
  instanceId: null,
  clientId: 'c',
  clientHost: 'h',
  protocolType: 'consumer',
  protocols: [{ name: 'sticky', metadata: subscription(owned) }],
  sessionTimeoutMs: 6_000,
  rebalanceTimeoutMs: 8_000,
  ...more,
});

import { crc32c } from '../codec/crc32c.ts';
import type { Random } from '../env/ports.ts';

/** A successor takes the place of the old cluster, and a clone runs beside it. */
export type RecoveryKind = 'successor' | 'clone';

/**
 * The id of a cluster that is made from one node of another. It is new, so nodes of the old cluster
 * and of a second recovery are strangers to it. It ends with a checksum that covers the old id and
 * the kind, so nodes and clients can recognize the successor of their own cluster.
 */
export const recoveredClusterId = (oldId: string, kind: RecoveryKind, random: Random): string =>
  idOf(oldId, kind, random.bytes(RANDOM_BYTES));

/** Undefined if the cluster was not made from that one. */
export function recoveryKindOf(id: string, oldId: string): RecoveryKind | undefined {
  const drawn = Buffer.from(id, 'base64url').subarray(0, RANDOM_BYTES);
  return (['successor', 'clone'] as const).find((kind) => id === idOf(oldId, kind, drawn));
}

/** With the checksum an id has 16 bytes, like every other cluster id. */
const RANDOM_BYTES = 12;

function idOf(oldId: string, kind: RecoveryKind, drawn: Uint8Array): string {
  const id = Buffer.concat([drawn], RANDOM_BYTES + 4);
  const covered = Buffer.from(kind === 'clone' ? `${oldId} clone` : oldId);
  id.writeUInt32BE(crc32c(covered, crc32c(drawn)), RANDOM_BYTES);
  return id.toString('base64url');
}

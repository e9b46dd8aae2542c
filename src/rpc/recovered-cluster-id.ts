import { crc32c } from '../codec/crc32c.ts';
import type { Random } from '../env/ports.ts';

/**
 * The id of a cluster that is recovered from a lost majority. It is new, so nodes of the old
 * cluster and of a second recovery are strangers to it. It ends with a checksum that covers the old
 * id, so nodes and clients can recognize the successor of their own cluster.
 */
export const recoveredClusterId = (oldId: string, random: Random): string =>
  idOf(oldId, random.bytes(RANDOM_BYTES));

export const isRecoveredFrom = (id: string, oldId: string): boolean =>
  id === idOf(oldId, Buffer.from(id, 'base64url').subarray(0, RANDOM_BYTES));

/** With the checksum an id has 16 bytes, like every other cluster id. */
const RANDOM_BYTES = 12;

function idOf(oldId: string, drawn: Uint8Array): string {
  const id = Buffer.concat([drawn], RANDOM_BYTES + 4);
  id.writeUInt32BE(crc32c(Buffer.from(oldId), crc32c(drawn)), RANDOM_BYTES);
  return id.toString('base64url');
}

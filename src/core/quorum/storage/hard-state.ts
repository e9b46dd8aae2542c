import { type ByteReader, CorruptError, corruptIfBroken } from '../../../base/codec/reader.ts';
import type { ByteWriter } from '../../../base/codec/writer.ts';
import { leaderEpoch, nodeId } from '../../../base/model/ids.ts';
import type { Member } from '../../raft/configuration.ts';
import type { HardState, Position } from '../../raft/entry.ts';
import { writeMember } from '../configuration-codec.ts';

/** The state that a voter must never lose, and how far its store reaches. */
export interface StoredHardState extends HardState {
  /**
   * How many batches were written to the store, this one included. Never falls, not even when the
   * log is truncated.
   */
  readonly batch: number;
  /** The end of the log, or of the snapshot if nothing follows it. */
  readonly last: Position;
  /**
   * When this state was written, the file did not cover the batches that had changed the log from
   * this index on; 0 if they had also changed the snapshot.
   */
  readonly changedFrom: number;
}

/** The state of a voter that has never voted nor stored anything. */
export const INITIAL_HARD_STATE: StoredHardState = {
  epoch: leaderEpoch(0),
  votedFor: null,
  batch: 0,
  last: { index: 0, epoch: leaderEpoch(0) },
  changedFrom: 1,
};

const FORMAT = -2;
const NOBODY = -1;

/**
 *     format int32 (-2) | epoch int32 | batch int64 | last index int64 | its epoch int32 |
 *     changed from int64 | voted for: member, or int32 -1
 */
export function writeHardState(out: ByteWriter, state: StoredHardState): void {
  out.int32(FORMAT);
  out.int32(state.epoch);
  out.int64(state.batch);
  out.int64(state.last.index);
  out.int32(state.last.epoch);
  out.int64(state.changedFrom);
  if (state.votedFor === null) out.int32(NOBODY);
  else writeMember(out, state.votedFor);
}

/** @throws CorruptError if it is not that format */
export const readHardState = (reader: ByteReader): StoredHardState =>
  corruptIfBroken(() => {
    const format = reader.int32();
    if (format !== FORMAT)
      throw new CorruptError(`format ${format} of the hard state is not known`);
    const epoch = leaderEpoch(reader.int32());
    const batch = reader.int64();
    const last = { index: reader.int64(), epoch: leaderEpoch(reader.int32()) };
    const changedFrom = reader.int64();
    return { epoch, batch, last, changedFrom, votedFor: readVote(reader) };
  });

function readVote(reader: ByteReader): Member | null {
  const id = reader.int32();
  if (id === NOBODY) return null;
  const votedFor = { id: nodeId(id), directoryId: reader.utf8(reader.int16()) };
  if (votedFor.directoryId === '') throw new CorruptError('a vote names no directory');
  return votedFor;
}

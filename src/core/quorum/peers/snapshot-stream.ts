import { ByteReader, CorruptError } from '../../../base/codec/reader.ts';
import { ByteWriter } from '../../../base/codec/writer.ts';
import type { ReceivedChunk } from '../../raft/effects.ts';
import type { SnapshotMeta } from '../../raft/entry.ts';
import { decodeSnapshot } from './snapshot-chunks.ts';

/**
 * A snapshot travels to another node as a stream of bytes: its stored chunks, each after its length
 * as uint32. The stream may be split into pieces anywhere.
 */
const LENGTH_BYTES = 4;
/** The largest snapshot that this node accepts from another. */
const MAX_STREAM_BYTES = 1024 * 1024 * 1024;

export interface StreamPiece {
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
}

/**
 * Reads at most `bytesMax` bytes of the stream from `offset` on, all from one chunk.
 *
 * @param chunkBytes the size of each chunk
 * @param load reads a chunk by its number; `null` if it is gone
 * @returns `null` if the chunk is gone, or if `offset` is beyond the end
 */
export async function sliceOfStream(
  chunkBytes: readonly number[],
  offset: number,
  bytesMax: number,
  load: (number: number) => Promise<Uint8Array | null>,
): Promise<StreamPiece | null> {
  let start = 0;
  for (const [number, length] of chunkBytes.entries()) {
    const end = start + LENGTH_BYTES + length;
    if (offset < end) {
      const value = await load(number);
      if (value === null) return null;
      const bytes = framed(value).subarray(offset - start, offset - start + bytesMax);
      const isLast = number === chunkBytes.length - 1 && offset + bytes.length === end;
      return { bytes, isLast };
    }
    start = end;
  }
  return null;
}

function framed(value: Uint8Array): Uint8Array {
  const out = new ByteWriter(LENGTH_BYTES + value.length);
  out.uint32(value.length);
  out.bytes(value);
  return out.toBytes();
}

/** A snapshot with all its chunks, and the records in them. */
export interface CompleteSnapshot {
  readonly meta: SnapshotMeta;
  readonly chunks: readonly Uint8Array[];
  readonly records: readonly Uint8Array[];
}

/**
 * Collects the pieces of a snapshot in memory. On the disk they would be worth nothing, as the
 * leader sends the snapshot from its beginning after a restart.
 */
export class IncomingSnapshot {
  #pieces: Uint8Array[] = [];
  #bytes = 0;
  #arrived: CompleteSnapshot | null = null;

  /**
   * False if Raft must not get this piece: the snapshot is too large, or this is the last piece and
   * the whole is not the snapshot it should be. Must be asked before Raft gets the piece, as Raft
   * replaces its log after the last one.
   */
  accepts({ snapshot, offset, bytes, isLast }: ReceivedChunk): boolean {
    this.#arrived = null;
    if (offset + bytes.length > MAX_STREAM_BYTES) return false;
    // A piece at any other offset is not the next one, and Raft ignores it.
    if (!isLast || (offset > 0 && offset !== this.#bytes)) return true;
    const before = offset === 0 ? [] : this.#pieces;
    const stream = new ByteWriter(offset + bytes.length);
    for (const piece of [...before, bytes]) stream.bytes(piece);
    this.#arrived = parse(snapshot, stream.toBytes());
    return this.#arrived !== null;
  }

  /** The snapshot that the last accepted piece completes; `null` if it does not. */
  get whole(): CompleteSnapshot | null {
    return this.#arrived;
  }

  /** Raft has taken this piece. Returns the whole snapshot after the last one. */
  add({ offset, bytes, isLast }: ReceivedChunk): CompleteSnapshot | null {
    const arrived = this.#arrived;
    if (offset === 0 || isLast) this.#clear();
    if (isLast) return arrived;
    this.#pieces.push(bytes);
    this.#bytes += bytes.length;
    return null;
  }

  #clear(): void {
    this.#pieces = [];
    this.#bytes = 0;
    this.#arrived = null;
  }
}

function parse(meta: SnapshotMeta, stream: Uint8Array): CompleteSnapshot | null {
  try {
    const reader = new ByteReader(stream);
    const chunks: Uint8Array[] = [];
    while (reader.remaining > 0) chunks.push(reader.view(reader.uint32()));
    const decoded = decodeSnapshot(new Map(chunks.entries()));
    const { index, epoch } = meta.last;
    const isMeant =
      decoded?.lastIndex === index &&
      decoded.epoch === epoch &&
      decoded.chunkCount === chunks.length;
    return isMeant ? { meta, chunks, records: decoded.records } : null;
  } catch (error) {
    if (error instanceof CorruptError) return null;
    throw error;
  }
}

import { totalLength } from '../../base/codec/pieces.ts';
import { ByteWriter } from '../../base/codec/writer.ts';

const SIZE_BYTES = 4;

/**
 * Builds one frame: its int32 size, then fields and record batches. Fields are written into a
 * buffer; record batches stay where they are and are not copied.
 */
export class FrameWriter {
  readonly fields: ByteWriter = new ByteWriter();
  /** Pieces that are not copied, each with its position in the bytes of the fields. */
  readonly #lent: { readonly at: number; readonly pieces: readonly Uint8Array[] }[] = [];

  constructor() {
    this.fields.int32(0);
  }

  /** Adds pieces without copying them. They must not change before the frame is sent. */
  lend(pieces: readonly Uint8Array[]): void {
    if (pieces.length > 0) this.#lent.push({ at: this.fields.length, pieces });
  }

  /** Returns the whole frame in pieces. Nothing may be written after that. */
  finish(): Uint8Array[] {
    const { fields } = this;
    let size = fields.length - SIZE_BYTES;
    for (const { pieces } of this.#lent) size += totalLength(pieces);
    fields.setInt32(0, size);
    const bytes = fields.toBytes();
    const frame: Uint8Array[] = [];
    let from = 0;
    for (const { at, pieces } of this.#lent) {
      frame.push(bytes.subarray(from, at), ...pieces);
      from = at;
    }
    if (from < bytes.length) frame.push(bytes.subarray(from));
    return frame;
  }
}

import { ByteWriter } from '../../../base/codec/writer.ts';
import type { File, FileSystem } from '../../../base/env/ports.ts';
import { journalFile } from '../format/file-names.ts';
import {
  chainOfHeader,
  encodeEnd,
  encodeFrame,
  encodeJournalHeader,
  type JournalEntry,
} from '../format/journal-format.ts';

/** A larger frame takes its time for its bytes, so it gains little by zeros. */
const SMALL_FRAME_BYTES = 16 * 1024;
/** The most zeros that are written ahead at a time. The commit that writes them waits for them. */
const ZEROS_BYTES = 256 * 1024;

/**
 * One file of the commit journal. A small frame overwrites zeros that an earlier one has written
 * ahead. The file then keeps its size and its blocks, so the file system has nothing of its own to
 * make durable.
 */
export class JournalPart {
  readonly number: number;
  readonly file: File;
  /** The end of the last durable frame; 0 before the first. */
  position = 0;
  /** The last checksum. Before the first frame it is that of the part before, or 0. */
  chain = 0;
  readonly #maxBytes: number;
  /** The size of the file, with its zeros. */
  #size = 0;

  private constructor(number: number, file: File, maxBytes: number) {
    this.number = number;
    this.file = file;
    this.#maxBytes = maxBytes;
  }

  /**
   * Makes a part with a durable name. It has only an end mark, which tells it from a file that has
   * lost its frames.
   *
   * @param maxBytes no zeros are written beyond this
   */
  static async make(
    files: FileSystem,
    directory: string,
    number: number,
    maxBytes: number,
  ): Promise<JournalPart> {
    const file = await files.open(`${directory}/${journalFile(number)}`, 'write-through');
    try {
      const mark = new ByteWriter();
      encodeEnd(mark, 0);
      await file.write(0, [mark.toBytes()]);
      await files.syncDirectory(directory);
    } catch (error) {
      await file.close();
      throw error;
    }
    return new JournalPart(number, file, maxBytes);
  }

  /** Makes a frame durable with one write. It encodes the frame into `out`. */
  async write(entries: readonly JournalEntry[], out: ByteWriter): Promise<void> {
    let chain = this.chain;
    out.clear();
    if (this.position === 0) {
      const header = encodeJournalHeader({ number: this.number, chainBefore: chain });
      out.bytes(header);
      chain = chainOfHeader(header);
    }
    chain = encodeFrame(out, entries, chain);
    const position = this.position + out.length;
    encodeEnd(out, chain);
    if (this.position + out.length > this.#size && out.length <= SMALL_FRAME_BYTES) {
      // At most doubles the file, so that a part that gets few commits stays small.
      const zeros = Math.min(position, ZEROS_BYTES, this.#maxBytes - position);
      if (zeros > 0) out.bytes(new Uint8Array(zeros));
    }
    await this.file.write(this.position, [out.toBytes()]);
    this.#size = Math.max(this.#size, this.position + out.length);
    this.position = position;
    this.chain = chain;
  }
}

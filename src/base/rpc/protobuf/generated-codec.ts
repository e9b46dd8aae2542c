import { corruptIfBroken } from '../../codec/reader.ts';
import type { MessageCodec } from '../method.ts';
import { ProtobufReader, type ReadMessage } from './protobuf.ts';
import { Layout, ProtobufWriter, type Shares } from './protobuf-writer.ts';

/** What `npm run generate` writes for a whole message. */
export interface GeneratedMessage<T> {
  size(layout: Layout, message: T): number;
  write(writer: ProtobufWriter, message: T): void;
  readonly read: ReadMessage<T>;
}

interface CodecOptions {
  /** How much memory the decoded form of a message with this many bytes may take. */
  heapBytes?(messageBytes: number): number;
  /** In place of `MAX_SUBMESSAGES`. */
  readonly maxSubmessages?: number;
  /** Which pieces of records are sent without a copy. */
  readonly shares?: Shares;
  /** It has branded ids. Their range is asserted, but a bad one from a peer is no bug. */
  readonly hasIds?: boolean;
}

/**
 * The codec of a message. A first pass computes the exact size, and a second writes. Decoded bytes
 * are views into the message: copy them to keep them longer than that.
 *
 * As protobuf demands, fields come in any order, unknown ones are skipped (also known numbers with
 * another wire type), the last one counts if a field is given twice, and enums keep numbers that
 * this version does not know. Two rules are not followed: a submessage given twice is replaced, not
 * merged, and all members of a oneof that are given are kept.
 */
export function generatedCodec<T>(
  { size, write, read }: GeneratedMessage<T>,
  { heapBytes, maxSubmessages, shares, hasIds }: CodecOptions = {},
): MessageCodec<T> {
  function written(message: T, layout: Layout): ProtobufWriter {
    const writer = new ProtobufWriter(size(layout, message), layout);
    write(writer, message);
    return writer;
  }
  const decode = (bytes: Uint8Array): T =>
    read(new ProtobufReader(bytes, heapBytes?.(bytes.length), maxSubmessages));
  return {
    encode: (message) => written(message, new Layout()).finish(),
    decode: hasIds ? (bytes) => corruptIfBroken(() => decode(bytes)) : decode,
    ...(shares && {
      encodePieces: (message: T) => written(message, new Layout(shares)).finishPieces(),
    }),
  };
}

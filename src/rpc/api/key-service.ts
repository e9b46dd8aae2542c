import { CorruptError } from '../../codec/reader.ts';
import type { KeyService } from '../generated/varve/v1/key.ts';
import type { MessageCodec } from '../method.ts';
import type { MethodsOf } from '../protobuf/proto-codec.ts';
import {
  bytesTag,
  type EntryCodec,
  entriesSize,
  ProtobufReader,
  ProtobufWriter,
} from '../protobuf/protobuf.ts';
import { keyAppendCodec, keyAppendedCodec, keyReadCodec, keyRecordsCodec } from './key-codecs.ts';
import { MAX_ENTRIES } from './log-codecs.ts';

const MIB = 1024 * 1024;

/**
 * The transport limits the size of a request. Its decoded form may have some 200,000 small records.
 */
const requestHeapBytes = (messageBytes: number): number =>
  Math.min(32 * messageBytes + 8 * MIB, 2 * messageBytes + 64 * MIB);

/** A message whose only field is a list of items. */
function listCodec<Name extends string, Item>(
  name: Name,
  codec: EntryCodec<Item>,
  heapBytes?: (messageBytes: number) => number,
): MessageCodec<Readonly<Record<Name, readonly Item[]>>> {
  return {
    encode({ [name]: items }) {
      const writer = new ProtobufWriter(entriesSize(codec, items));
      writer.entries(1, codec, items);
      return writer.finish();
    },

    decode(bytes) {
      const reader = new ProtobufReader(bytes, heapBytes?.(bytes.length));
      const items: Item[] = [];
      while (reader.hasMore) {
        const tag = reader.tag();
        if (tag !== bytesTag(1)) reader.skip(tag);
        else if (items.push(reader.entry(codec)) > MAX_ENTRIES)
          throw new CorruptError(`a message has more than ${MAX_ENTRIES} ${name}`);
      }
      return { [name]: items } as Record<Name, Item[]>;
    },
  };
}

/** The streams of `varve.v1.KeyService`. */
export const keyMethods: MethodsOf<KeyService> = {
  append: {
    path: '/varve.v1.KeyService/Append',
    request: listCodec('appends', keyAppendCodec, requestHeapBytes),
    response: listCodec('appends', keyAppendedCodec),
  },
  readKey: {
    path: '/varve.v1.KeyService/ReadKey',
    request: listCodec('reads', keyReadCodec, requestHeapBytes),
    response: listCodec('reads', keyRecordsCodec),
  },
};

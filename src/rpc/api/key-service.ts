import { CorruptError } from '../../codec/reader.ts';
import type {
  KeyRead,
  KeyService,
  ReadKeyRequest,
  WithdrawnRead,
} from '../generated/varve/v1/key.ts';
import type { MessageCodec } from '../method.ts';
import type { MethodsOf } from '../protobuf/proto-codec.ts';
import {
  bytesTag,
  type EntryCodec,
  entriesSize,
  ProtobufReader,
  ProtobufWriter,
} from '../protobuf/protobuf.ts';
import {
  keyAppendCodec,
  keyAppendedCodec,
  keyReadCodec,
  keyRecordsCodec,
  withdrawnReadCodec,
} from './key-codecs.ts';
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
        else add(items, reader.entry(codec), name);
      }
      return { [name]: items } as Record<Name, Item[]>;
    },
  };
}

const readRequestCodec: MessageCodec<ReadKeyRequest> = {
  encode({ reads, withdrawn = [] }) {
    const size = entriesSize(keyReadCodec, reads) + entriesSize(withdrawnReadCodec, withdrawn);
    const writer = new ProtobufWriter(size);
    writer.entries(1, keyReadCodec, reads);
    writer.entries(2, withdrawnReadCodec, withdrawn);
    return writer.finish();
  },

  decode(bytes) {
    const reader = new ProtobufReader(bytes, requestHeapBytes(bytes.length));
    const reads: KeyRead[] = [];
    const withdrawn: WithdrawnRead[] = [];
    while (reader.hasMore) {
      const tag = reader.tag();
      if (tag === bytesTag(1)) add(reads, reader.entry(keyReadCodec), 'reads');
      else if (tag === bytesTag(2))
        add(withdrawn, reader.entry(withdrawnReadCodec), 'withdrawn reads');
      else reader.skip(tag);
    }
    return { reads, withdrawn };
  },
};

function add<Item>(items: Item[], item: Item, name: string): void {
  if (items.push(item) > MAX_ENTRIES)
    throw new CorruptError(`a message has more than ${MAX_ENTRIES} ${name}`);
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
    request: readRequestCodec,
    response: listCodec('reads', keyRecordsCodec),
  },
};

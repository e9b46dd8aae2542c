import * as key from '../generated/varve/v1/key.codec.ts';
import type { KeyService } from '../generated/varve/v1/key.ts';
import { generatedCodec } from '../protobuf/generated-codec.ts';
import type { MethodsOf } from '../protobuf/proto-codec.ts';

const MIB = 1024 * 1024;

/**
 * The transport limits the size of a request. Its decoded form may have some 200,000 small records.
 */
const heapBytes = (messageBytes: number): number =>
  Math.min(32 * messageBytes + 8 * MIB, 2 * messageBytes + 64 * MIB);

/** The streams of `varve.v1.KeyService`. */
export const keyMethods: MethodsOf<KeyService> = {
  append: {
    path: '/varve.v1.KeyService/Append',
    request: generatedCodec(key.appendRequestMessage, { heapBytes }),
    response: generatedCodec(key.appendResponseMessage),
  },
  readKey: {
    path: '/varve.v1.KeyService/ReadKey',
    request: generatedCodec(key.readKeyRequestMessage, { heapBytes }),
    response: generatedCodec(key.readKeyResponseMessage),
  },
};

import * as log from '../generated/varve/v1/log.codec.ts';
import type { Method } from '../method.ts';
import { generatedCodec } from '../protobuf/generated-codec.ts';
import { requestHeapBytes } from '../protobuf/protobuf.ts';
import { isLarge, isLargeAndWhole } from '../protobuf/protobuf-writer.ts';

/** The streams of `varve.v1.LogService`. */
export const produceMethod: Method<log.ProduceRequest, log.ProduceResponse> = {
  path: '/varve.v1.LogService/Produce',
  request: generatedCodec(log.produceRequestMessage, {
    heapBytes: requestHeapBytes,
    shares: isLarge,
  }),
  response: generatedCodec(log.produceResponseMessage),
};

export const fetchMethod: Method<log.FetchRequest, log.FetchResponse> = {
  path: '/varve.v1.LogService/Fetch',
  request: generatedCodec(log.fetchRequestMessage, {
    heapBytes: requestHeapBytes,
  }),
  response: generatedCodec(log.fetchResponseMessage, {
    shares: isLargeAndWhole,
  }),
};

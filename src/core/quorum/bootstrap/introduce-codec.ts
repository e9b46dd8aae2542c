import type { Method } from '../../../base/rpc/method.ts';
import { generatedCodec } from '../../../base/rpc/protobuf/generated-codec.ts';
import { requestHeapBytes } from '../../../base/rpc/protobuf/protobuf.ts';
import * as raft from '../generated/raft.codec.ts';

export type { IntroduceRequest, IntroduceResponse } from '../generated/raft.codec.ts';

const options = { heapBytes: requestHeapBytes, hasIds: true };

/** The unary method of `varve.internal.v1.RaftService`. */
export const introduceMethod: Method<raft.IntroduceRequest, raft.IntroduceResponse> = {
  path: '/varve.internal.v1.RaftService/Introduce',
  request: generatedCodec(raft.introduceRequestMessage, options),
  response: generatedCodec(raft.introduceResponseMessage, options),
};

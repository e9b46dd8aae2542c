import type { Method } from '../../base/rpc/method.ts';
import { generatedCodec } from '../../base/rpc/protobuf/generated-codec.ts';
import { requestHeapBytes } from '../../base/rpc/protobuf/protobuf.ts';
import { isLargeAndWhole } from '../../base/rpc/protobuf/protobuf-writer.ts';
import {
  type ReplicateRequest,
  type ReplicateResponse,
  replicateRequestMessage,
  replicateResponseMessage,
} from './generated/replication.codec.ts';

/**
 * The stream of `varve.internal.v1.ReplicationService`. Large records are copied neither into a
 * message nor out of it.
 */
export const replicateMethod: Method<ReplicateRequest, ReplicateResponse> = {
  path: '/varve.internal.v1.ReplicationService/Replicate',
  request: generatedCodec(replicateRequestMessage, {
    heapBytes: requestHeapBytes,
    hasIds: true,
  }),
  response: generatedCodec(replicateResponseMessage, {
    shares: isLargeAndWhole,
    hasIds: true,
  }),
};

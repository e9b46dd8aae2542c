import { METADATA_VERSION } from '../../model/features.ts';
import { adminMethods } from '../../rpc/api/services.ts';
import { VarveError } from '../errors.ts';
import type { BrokerCallOptions, BrokerChannels } from './broker-channels.ts';

const ATTEMPT_MS = 2_000;

/** The cluster's metadata version; 0 if its brokers are too old to tell. */
export async function metadataLevel(
  channels: BrokerChannels,
  limits: BrokerCallOptions,
): Promise<number> {
  const options = { ...limits, attemptTimeoutMs: ATTEMPT_MS };
  const { metadataVersions } = await channels.callAny(adminMethods.getCapabilities, {}, options);
  return metadataVersions?.level ?? 0;
}

/** @param needs the subject and verb of the message */
export const levelError = (needs: string, level: number): VarveError =>
  new VarveError(
    'UNSUPPORTED_VERSION',
    `${needs} ${METADATA_VERSION} ${level}; update all nodes, then run "varve cluster upgrade"`,
  );

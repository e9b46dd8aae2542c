import { METADATA_VERSION, QUEUE_CONTROLS_LEVEL } from '../../model/features.ts';
import { adminMethods } from '../../rpc/api/services.ts';
import type { BrokerCallOptions, BrokerChannels } from '../cluster/broker-channels.ts';
import { VarveError } from '../errors.ts';

const ATTEMPT_MS = 2_000;

/** Whether all nodes can alter queues, and settle dead letters. */
export async function hasQueueControls(
  channels: BrokerChannels,
  limits: BrokerCallOptions,
): Promise<boolean> {
  const options = { ...limits, attemptTimeoutMs: ATTEMPT_MS };
  const { metadataVersions } = await channels.callAny(adminMethods.getCapabilities, {}, options);
  return (metadataVersions?.level ?? 0) >= QUEUE_CONTROLS_LEVEL;
}

/**
 * A released node would ignore new fields, or say only that it lacks a method.
 *
 * @param needs the subject and verb of the message
 */
export async function requireQueueControls(
  channels: BrokerChannels,
  limits: BrokerCallOptions,
  needs: string,
): Promise<void> {
  if (await hasQueueControls(channels, limits)) return;
  throw new VarveError(
    'UNSUPPORTED_VERSION',
    `${needs} ${METADATA_VERSION} ${QUEUE_CONTROLS_LEVEL}; update all nodes, then run "varve cluster upgrade"`,
  );
}

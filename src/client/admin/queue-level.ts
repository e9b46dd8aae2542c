import { KEY_LIMITS_LEVEL, QUEUE_CONTROLS_LEVEL } from '../../model/features.ts';
import { KEY_LIMITS_NEED } from '../../rpc/api/queue-controls.ts';
import type { BrokerCallOptions, BrokerChannels } from '../cluster/broker-channels.ts';
import { levelError, metadataLevel } from '../cluster/metadata-level.ts';

/** Whether all nodes can alter queues, and settle dead letters. */
export async function hasQueueControls(
  channels: BrokerChannels,
  limits: BrokerCallOptions,
): Promise<boolean> {
  return (await metadataLevel(channels, limits)) >= QUEUE_CONTROLS_LEVEL;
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
  throw levelError(needs, QUEUE_CONTROLS_LEVEL);
}

/** Likewise for `perKey` and `burst`. */
export async function requireKeyLimits(
  channels: BrokerChannels,
  limits: BrokerCallOptions,
): Promise<void> {
  if ((await metadataLevel(channels, limits)) < KEY_LIMITS_LEVEL)
    throw levelError(KEY_LIMITS_NEED, KEY_LIMITS_LEVEL);
}

import { KafkaCaller } from '../../support/kafka-caller.ts';
import type { Message } from '../../support/kafka-messages.ts';

/** One request on a connection of its own. */
export async function askOnce(
  server: string,
  ...request: Parameters<KafkaCaller['ask']>
): Promise<Message> {
  const caller = new KafkaCaller(server);
  try {
    return await caller.ask(...request);
  } finally {
    caller.close();
  }
}

/**
 * The node that coordinates a group, or with key type 1 a transactional id. Undefined while there
 * is none.
 */
export async function coordinatorOf(
  server: string,
  key: string,
  keyType = 0,
): Promise<number | undefined> {
  const { errorCode, nodeId } = await askOnce(server, 'FindCoordinator', 1, { key, keyType });
  return errorCode === 0 ? (nodeId as number) : undefined;
}

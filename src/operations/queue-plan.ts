import type { Admin } from '../client/api/admin.ts';
import type { QueueChanges, QueueSettings } from '../client/api/admin-queues.ts';
import type { CallOptions } from '../client/api/calls.ts';
import type { Impact } from './impact.ts';
import { impactsOfAlteringQueue } from './queue-settings.ts';

export interface QueuePlan {
  /** Missing if the caller may not describe the queue. */
  readonly before: QueueSettings | undefined;
  readonly after: QueueSettings;
  readonly impacts: readonly Impact[];
  run(): Promise<QueueSettings>;
}

/** Validates and assesses a change of a queue, for the command and the console. It changes nothing. */
export async function planQueueChange(
  admin: Admin,
  name: string,
  changes: QueueChanges,
  call: CallOptions = {},
): Promise<QueuePlan> {
  const after = await admin.alterQueue(name, changes, { ...call, validateOnly: true });
  const before = (await admin.listQueues(call)).find((each) => each.name === name);
  const impacts = impactsOfAlteringQueue(before ?? after, after);
  return { before, after, impacts, run: () => admin.alterQueue(name, changes, call) };
}

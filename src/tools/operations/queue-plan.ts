import type { Admin } from '../../client/api/admin.ts';
import type { QueueChanges, QueueSettings } from '../../client/api/admin-queues.ts';
import type { CallOptions } from '../../client/api/calls.ts';
import type { Impact } from './impact.ts';
import { impactsOfAlteringQueue } from './queue-settings.ts';
import { validated } from './validation.ts';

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
  const send = (validateOnly: boolean, force: boolean): Promise<QueueSettings> =>
    admin.alterQueue(name, changes, { ...call, validateOnly, force });
  const { preview: after, losses, force } = await validated((confirmed) => send(true, confirmed));
  const before = (await admin.listQueues(call)).find((each) => each.name === name);
  const others = impactsOfAlteringQueue(before ?? after, after).filter(
    ({ text }) => !losses.some((loss) => loss.text.includes(text)),
  );
  return { before, after, impacts: [...others, ...losses], run: () => send(false, force) };
}

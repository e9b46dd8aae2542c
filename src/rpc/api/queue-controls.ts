import type { CreateQueueRequest } from '../generated/varve/v1/admin.ts';

/** Whether a request has fields that released nodes would ignore. */
export const hasControls = ({
  paused,
  rate,
  concurrency,
  priorities,
}: Pick<CreateQueueRequest, 'paused' | 'rate' | 'concurrency' | 'priorities'>): boolean =>
  paused || rate !== undefined || concurrency !== undefined || priorities.length > 0;

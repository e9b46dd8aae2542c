import type { CreateQueueRequest } from '../generated/varve/v1/admin.ts';

/** Whether a request has fields that released nodes would ignore. */
export const hasControls = ({
  paused,
  rate,
  concurrency,
  priorities,
}: Pick<CreateQueueRequest, 'paused' | 'rate' | 'concurrency' | 'priorities'>): boolean =>
  paused || rate !== undefined || concurrency !== undefined || priorities.length > 0;

export type LimitFields = Pick<CreateQueueRequest, 'rate' | 'perKey'>;

/** Whether a request has fields that nodes below `KEY_LIMITS_LEVEL` would ignore. */
export const hasKeyLimitsOrBurst = ({ rate, perKey }: LimitFields): boolean =>
  perKey !== undefined || (rate?.burst ?? 1) !== 1;

/** The subject and verb of the error below that level. */
export const KEY_LIMITS_NEED = '`perKey` and the `burst` of a rate need';

/** The most keys whose backlog the description of a queue has. */
export const MAX_BACKLOGS = 10;

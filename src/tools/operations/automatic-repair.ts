import { orNothing } from '../../client/admin/briefly.ts';
import type { Admin } from '../../client/api/admin.ts';
import type { CallOptions } from '../../client/api/calls.ts';

const KEY = 'cluster.repair';

export const BALANCING_ENDED: string = `${KEY} was balance, and is restore now`;

/** Call it before moves are cancelled, or the controller begins them again. True if it was on. */
export async function endBalancing(admin: Admin, options: CallOptions = {}): Promise<boolean> {
  const { entries = [] } = (await orNothing(admin.describeBrokerConfigs(options))) ?? {};
  if (!entries.some(({ name, value }) => name === KEY && value === 'balance')) return false;
  await admin.alterBrokerConfigs({ set: { [KEY]: 'restore' } }, options);
  return true;
}

import { orNothing } from '../client/admin/briefly.ts';
import type { Admin } from '../client/api/admin.ts';
import type { CallOptions } from '../client/api/calls.ts';
import { REPAIR_LEVEL } from '../model/features.ts';

const KEY = 'cluster.repair';

export const BALANCING_ENDED: string = `${KEY} was balance, and is restore now`;

/** Call it before moves are cancelled, or the controller begins them again. True if it was on. */
export async function endBalancing(admin: Admin, options: CallOptions = {}): Promise<boolean> {
  const { entries = [] } = (await orNothing(admin.describeBrokerConfigs(options))) ?? {};
  if (!entries.some(({ name, value }) => name === KEY && value === 'balance')) return false;
  await admin.alterBrokerConfigs({ set: { [KEY]: 'restore' } }, options);
  return true;
}

/** What begins to happen by itself after an upgrade; undefined if nothing does. */
export const repairNews = (from: number, to: number): string | undefined =>
  from < REPAIR_LEVEL && to >= REPAIR_LEVEL
    ? `From metadata version ${REPAIR_LEVEL} on, the controller refills a node that returns with an empty disk, and rebuilds the replicas and the vote of a node that is away for 15 minutes (${KEY}.delay.ms). "varve config set ${KEY}=off" stops that. It knows which nodes share a machine once each has started again.`
    : undefined;

import type { Admin } from '../../client/api/admin.ts';
import { type Asking, brokerSettingImpacts } from './assess-impact.ts';
import type { Impact } from './impact.ts';
import { validated } from './validation.ts';

export interface BrokerPlan {
  /** `run` confirms those that need it. */
  readonly impacts: readonly Impact[];
  run(): Promise<void>;
}

/**
 * Validates and assesses a change of the settings of brokers, for the command and the console.
 *
 * @param admin makes and validates the change
 */
export async function planBrokerSettings(
  asking: Asking,
  wanted: {
    readonly nodeId?: number | undefined;
    readonly set?: Readonly<Record<string, string>>;
    readonly unset?: readonly string[];
  },
  admin: Admin = asking.admin,
): Promise<BrokerPlan> {
  const call = { ...(asking.signal && { signal: asking.signal }) };
  const send = (validateOnly: boolean, force: boolean): Promise<void> =>
    admin.alterBrokerConfigs(wanted, { ...call, validateOnly, force });
  const { losses, force } = await validated((confirmed) => send(true, confirmed));
  const impacts = [...losses, ...(await brokerSettingImpacts(asking, wanted))];
  return { impacts, run: () => send(false, force) };
}

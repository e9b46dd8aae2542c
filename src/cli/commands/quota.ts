import type { QuotaEntity } from '../../client/main.ts';
import { byteUnits, describeQuantity, parseQuantity } from '../../config/units.ts';
import { formatColumns } from '../columns.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { type AdminOptions, withAdmin } from '../with-admin.ts';

type RateOption = 'produce' | 'consume' | 'mutations' | 'connections';
type QuotaOptions = AdminOptions & QuotaEntity & { readonly [option in RateOption]?: string };

export async function setQuota(context: CommandContext, options: QuotaOptions): Promise<void> {
  const { user, clientId, ip } = options;
  const rateOf = (option: RateOption, isBytes: boolean): number | null | undefined => {
    const text = options[option];
    if (text === undefined || text === 'none') return text && null;
    const rate = isBytes ? parseQuantity(text, byteUnits) : Number(text);
    if (typeof rate === 'number' && rate > 0) return rate;
    const right = isBytes ? 'a size such as 10MiB' : 'a number above 0';
    throw new CommandError(
      ExitCode.usage,
      `--${option} must be ${right}, or none, not ${JSON.stringify(text)}`,
    );
  };
  const rates = {
    producerByteRate: rateOf('produce', true),
    consumerByteRate: rateOf('consume', true),
    controllerMutationRate: rateOf('mutations', false),
    connectionCreationRate: rateOf('connections', false),
  };
  if (Object.values(rates).every((rate) => rate === undefined))
    throw new CommandError(
      ExitCode.usage,
      'give --produce, --consume, --mutations or --connections',
    );
  await withAdmin(context, options, async (admin, limits) => {
    await admin.setQuota({ user, clientId, ip }, rates, limits);
    return { json: { user, clientId, ip, ...rates }, text: 'changed the quota\n' };
  });
}

export const listQuotas = (context: CommandContext, options: AdminOptions): Promise<void> =>
  withAdmin(context, options, async (admin, limits) => {
    const quotas = await admin.listQuotas(limits);
    const size = (bytes: number | undefined) => bytes && describeQuantity(bytes, byteUnits);
    const rows = quotas.map((each) =>
      [
        each.user,
        each.clientId,
        each.ip,
        ...[each.producerByteRate, each.consumerByteRate].map(size),
        each.controllerMutationRate,
        each.connectionCreationRate,
      ].map((cell) => cell ?? '-'),
    );
    const head = ['USER', 'CLIENT-ID', 'IP', 'PRODUCE', 'CONSUME', 'MUTATIONS', 'CONNECTIONS'];
    return { json: quotas, text: formatColumns(head, rows) };
  });

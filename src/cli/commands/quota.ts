import type { Command } from 'commander';
import { byteUnits, describeQuantity, parseQuantity } from '../../base/model/units.ts';
import { addAdminAction, addAdminOptions, addNoun } from '../arguments/declare.ts';
import { someText } from '../arguments/option-values.ts';
import { withAdmin } from '../cluster/with-admin.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { formatColumns } from '../output/columns.ts';

const QUOTA_HELP = `
A rate counts for each second and broker. * stands for each user, client id or address without a quota of its own.

Examples:
  varve quota set --user '*' --produce 10MiB --consume 50MiB
  varve quota set --user batch --produce none
  varve quota set --ip '*' --connections 100`;

export function addQuota(program: Command, context: CommandContext): void {
  const noun = addNoun(program, 'quota', 'limit how much users, clients and addresses may do');
  const set = noun
    .command('set')
    .description('set rates; the value none removes one')
    .option('--user <NAME>', 'for this user', someText)
    .option('--client-id <ID>', 'for the clients that have this id', someText)
    .option('--ip <IP>', 'for this address', someText)
    .option('--produce <BYTES>', 'bytes in (producer_byte_rate)')
    .option('--consume <BYTES>', 'bytes out (consumer_byte_rate)')
    .option('--mutations <N>', 'partitions created or deleted (controller_mutation_rate)')
    .option('--connections <N>', 'new connections of an address (connection_creation_rate)')
    .addHelpText('after', QUOTA_HELP);
  addAdminOptions(set).action(async (options) => {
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
    await withAdmin(context, options, async (admin, call) => {
      await admin.setQuota({ user, clientId, ip }, rates, call);
      return { json: { user, clientId, ip, ...rates }, text: 'changed the quota\n' };
    });
  });

  const list = noun.command('list').description('list the quotas');
  addAdminAction(list, context, async (admin, call) => {
    const quotas = await admin.listQuotas(call);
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
}

type RateOption = 'produce' | 'consume' | 'mutations' | 'connections';

import { type Command, type CommandUnknownOpts, Option, type OptionValues } from 'commander';
import type { Admin } from '../../client/main.ts';
import {
  BROKERS_VARIABLE,
  type ConnectionOptions,
  DEFAULT_BROKERS,
} from '../cluster/connection.ts';
import { type AdminOptions, type CommandResult, withAdmin } from '../cluster/with-admin.ts';
import type { CommandContext } from '../command-context.ts';
import type { LineFormat } from '../output/record-lines.ts';
import { brokerList, someText } from './option-values.ts';

/** The options of the command that a function declares. */
export type OptionsOf<Declare extends (...args: never[]) => CommandUnknownOpts> = ReturnType<
  ReturnType<Declare>['opts']
>;

/** A command that only holds others. */
export const addNoun = (program: Command, name: string, description: string): Command =>
  program.command(name).description(description).helpCommand(false);

/** The options of all commands that talk to a broker, below their own. */
export function addConnection<Args extends unknown[], Options extends OptionValues>(
  command: Command<Args, Options>,
): Command<Args, Options & Readonly<ConnectionOptions>> {
  command
    .option(
      '--brokers <HOST:PORT,…>',
      `brokers to begin with (default: ${DEFAULT_BROKERS}, or ${BROKERS_VARIABLE})`,
      brokerList,
    )
    .option(
      '--load-balanced',
      'connect only to --brokers: a balancer or port-forward (or VARVE_LOAD_BALANCED=true)',
    )
    .option(
      '--credentials <FILE>',
      'username and password, or a token (or VARVE_USERNAME, VARVE_PASSWORD, VARVE_TOKEN)',
    )
    .option('--tls', 'use TLS, and trust the authorities of the system')
    .option('--tls-ca <FILE>', 'authorities to trust, as PEM; switches TLS on')
    .option('--tls-cert <FILE>', 'certificate to present, as PEM')
    .option('--tls-key <FILE>', 'private key of the certificate, as PEM');
  return command;
}

/** The options that `withAdmin` reads: `--json` and the connection. */
export function addAdminOptions<Args extends unknown[], Options extends OptionValues>(
  command: Command<Args, Options>,
): Command<Args, Options & Readonly<AdminOptions>> {
  command.option('--json', 'print JSON');
  return addConnection(command);
}

/** Completes a command that does nothing but `work` in `withAdmin`. */
export function addAdminAction<Args extends unknown[], Options extends OptionValues>(
  command: Command<Args, Options>,
  context: CommandContext,
  work: (
    admin: Admin,
    call: { readonly signal: AbortSignal },
    ...given: [...Args, Options & Readonly<AdminOptions>]
  ) => Promise<CommandResult>,
): void {
  const declared = addAdminOptions(command);
  declared.action(() => {
    const options = declared.opts();
    return withAdmin(context, options, (admin, call) =>
      work(admin, call, ...declared.processedArgs, options),
    );
  });
}

const CONSUME_JSON_HELP =
  'JSON: {"partition","offset","timestamp","key","value","headers"}, the timestamp in ms since 1970;\n' +
  'what is not UTF-8 stands as base64 under "keyBase64" or "valueBase64" instead.';

/** The options of the commands that print records. */
export function addLineFormat<Args extends unknown[], Options extends OptionValues>(
  command: Command<Args, Options>,
): Command<Args, Options & Readonly<LineFormat>> {
  command
    .addOption(
      new Option('--format <F>', 'the bytes of the value and a line feed, or a line of JSON')
        .choices(['value', 'json'])
        .default('value'),
    )
    .option('--key-separator <S>', 'with the value format: print the key and this first', someText)
    .addHelpText('after', `\n${CONSUME_JSON_HELP}`);
  return command as Command<Args, Options & Readonly<LineFormat>>;
}

import type { Command } from 'commander';
import { passwordIn } from '../../base/codec/password-text.ts';
import { fileText } from '../../base/config/file-text.ts';
import { principalOf } from '../../base/model/acl.ts';
import { printable } from '../../base/model/printable.ts';
import { addAdminAction, addAdminOptions, addNoun } from '../arguments/declare.ts';
import { withAdmin } from '../cluster/with-admin.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { readChunks } from '../input/input.ts';
import { formatColumns } from '../output/columns.ts';
import { confirming } from '../warnings/confirm.ts';

const MAX_INPUT_BYTES = 8 * 1024;

const USER_HELP = `
Examples:
  varve user create alice --password-stdin <alice.password
  varve user create billing --generate`;

export function addUser(program: Command, context: CommandContext): void {
  const noun = addNoun(program, 'user', 'make and show users that have a password');
  const create = noun.command('create').description('make a user, without rights');
  addPassword(create.addHelpText('after', USER_HELP), 'createUser', 'created user', context);

  const password = noun.command('password').description('give a user another password');
  addPassword(password, 'setPassword', 'changed the password of', context);

  const list = noun.command('list').description('list the users');
  addAdminAction(list, context, async (admin, call) => {
    const users = await admin.listUsers(call);
    const rows = users.map(({ name, passwords }) => [
      name,
      passwords.map(({ mechanism }) => mechanism).join(','),
    ]);
    return { json: users, text: formatColumns(['USER', 'MECHANISMS'], rows) };
  });

  const remove = noun
    .command('delete')
    .description('delete a user and its grants, and close its connections')
    .argument('<NAME>')
    .option(
      '--yes',
      'also if you are logged in as this user; confirm that a queue loses its hold on retention',
    );
  addAdminAction(remove, context, async (admin, call, name, options) => {
    // Whoever deletes another user can still manage users, so only this can lock everybody out.
    if (!options.yes && (await admin.describeCaller(call)).principal === principalOf(name))
      throw usage(
        `you are logged in as ${name}, and may be the last one who can manage users; delete it as another user, or give --yes`,
      );
    await confirming(options, context, (force) => admin.deleteUser(name, { ...call, force }));
    return { json: { name }, text: `deleted user ${printable(name)}\n` };
  });

  const whoami = noun
    .command('whoami')
    .description('show as whom the cluster knows you, and its access.mode');
  addAdminAction(whoami, context, async (admin, call) => {
    const caller = await admin.describeCaller(call);
    const { principal, host, mode } = caller;
    return {
      json: caller,
      text: `${printable(principal)} from ${host}; access.mode is ${mode}\n`,
    };
  });
}

function addPassword(
  command: Command,
  method: 'createUser' | 'setPassword',
  done: string,
  context: CommandContext,
): void {
  const withPassword = command
    .argument('<NAME>')
    .option('--password-stdin', 'read the password from standard input')
    .option('--generate', 'make a random password, and print it');
  addAdminOptions(withPassword).action(async (name, options) => {
    const { passwordStdin = false, generate = false } = options;
    if (passwordStdin === generate) throw usage('give either --password-stdin or --generate');
    const password = generate
      ? Buffer.from(context.env.random.bytes(18)).toString('hex')
      : await readPassword(context);
    await withAdmin(context, options, async (admin, call) => {
      await admin[method](name, password, call);
      // Alone on its line, so that a script can keep it.
      if (generate) return { json: { name, password }, text: `${password}\n` };
      return { json: { name }, text: `${done} ${printable(name)}\n` };
    });
  });
}

async function readPassword({ input, signal }: CommandContext): Promise<string> {
  if ('isTTY' in input && input.isTTY)
    throw usage('a terminal would show the password; pipe it in, or give --generate');
  let bytes = Buffer.alloc(0);
  for await (const chunk of readChunks(input, signal)) {
    bytes = Buffer.concat([bytes, chunk]);
    if (bytes.length > MAX_INPUT_BYTES) break;
  }
  signal.throwIfAborted();
  const password = passwordIn(fileText(bytes));
  if (/^[^\r\n\0\ufffd]+$/.test(password) && bytes.length <= MAX_INPUT_BYTES) return password;
  throw usage('standard input must have one line of UTF-8: the password');
}

const usage = (message: string): CommandError => new CommandError(ExitCode.usage, message);

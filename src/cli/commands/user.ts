import { principalOf } from '../../model/acl.ts';
import { printable } from '../../model/printable.ts';
import { formatColumns } from '../columns.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { readChunks } from '../input.ts';
import { revokeOptions } from '../warn-of-harm.ts';
import { type AdminOptions, withAdmin } from '../with-admin.ts';

interface PasswordOptions extends AdminOptions {
  readonly passwordStdin?: boolean;
  readonly generate?: boolean;
}

const MAX_INPUT_BYTES = 8 * 1024;

const withPassword =
  (call: 'createUser' | 'setPassword', done: string) =>
  async (context: CommandContext, name: string, options: PasswordOptions): Promise<void> => {
    const { passwordStdin = false, generate = false } = options;
    if (passwordStdin === generate) throw usage('give either --password-stdin or --generate');
    const password = generate
      ? Buffer.from(context.env.random.bytes(18)).toString('hex')
      : await readPassword(context);
    await withAdmin(context, options, async (admin, limits) => {
      await admin[call](name, password, limits);
      // Alone on its line, so that a script can keep it.
      if (generate) return { json: { name, password }, text: `${password}\n` };
      return { json: { name }, text: `${done} ${printable(name)}\n` };
    });
  };

type PasswordCommand = ReturnType<typeof withPassword>;
export const createUser: PasswordCommand = withPassword('createUser', 'created user');
export const setPassword: PasswordCommand = withPassword('setPassword', 'changed the password of');

async function readPassword({ input, signal }: CommandContext): Promise<string> {
  if ('isTTY' in input && input.isTTY)
    throw usage('a terminal would show the password; pipe it in, or give --generate');
  let bytes = Buffer.alloc(0);
  for await (const chunk of readChunks(input, signal)) {
    bytes = Buffer.concat([bytes, chunk]);
    if (bytes.length > MAX_INPUT_BYTES) break;
  }
  signal.throwIfAborted();
  const password = new TextDecoder().decode(bytes).replace(/\r?\n$/, '');
  if (/^[^\r\n\ufffd]+$/.test(password) && bytes.length <= MAX_INPUT_BYTES) return password;
  throw usage('standard input must have one line of UTF-8: the password');
}

export const listUsers = (context: CommandContext, options: AdminOptions): Promise<void> =>
  withAdmin(context, options, async (admin, limits) => {
    const users = await admin.listUsers(limits);
    const rows = users.map(({ name, passwords }) => [
      name,
      passwords.map(({ mechanism }) => mechanism).join(','),
    ]);
    return { json: users, text: formatColumns(['USER', 'MECHANISMS'], rows) };
  });

export const deleteUser = (
  context: CommandContext,
  name: string,
  options: AdminOptions & { readonly yes?: boolean },
): Promise<void> =>
  withAdmin(context, options, async (admin, limits) => {
    // Whoever deletes another user can still manage users, so only this can lock everybody out.
    if (!options.yes && (await admin.describeCaller(limits)).principal === principalOf(name))
      throw usage(
        `you are logged in as ${name}, and may be the last one who can manage users; delete it as another user, or give --yes`,
      );
    // First, as people may delete the user that they are logged in as.
    const { length } = await admin.listAcls({ principal: principalOf(name) }, limits);
    await admin.deleteUser(name, revokeOptions(options, context));
    const left = `; its ACLs stay for a user of that name, until "varve acl revoke --all" deletes them`;
    return { json: { name }, text: `deleted user ${printable(name)}${length > 0 ? left : ''}\n` };
  });

export const describeCaller = (context: CommandContext, options: AdminOptions): Promise<void> =>
  withAdmin(context, options, async (admin, limits) => {
    const caller = await admin.describeCaller(limits);
    const { principal, host, mode } = caller;
    return { json: caller, text: `${printable(principal)} from ${host}; access.mode is ${mode}\n` };
  });

const usage = (message: string): CommandError => new CommandError(ExitCode.usage, message);

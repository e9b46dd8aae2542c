import type { Command } from 'commander';
import { aclsOf } from '../../base/model/grants.ts';
import { printable } from '../../base/model/printable.ts';
import type { AccessQuestion, Acl, Grant } from '../../client/main.ts';
import { doubtAbout } from '../../core/controller/access/acl-doubts.ts';
import { addAdminAction, addAdminOptions, addNoun } from '../arguments/declare.ts';
import { addItem, someText } from '../arguments/option-values.ts';
import { withAdmin } from '../cluster/with-admin.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { formatColumns } from '../output/columns.ts';
import { confirming } from '../warnings/confirm.ts';

const RESOURCES = ['topic', 'group', 'transactionalId', 'cluster'] as const;
const GRANT_FIELDS = [
  'producer',
  'consumer',
  'admin',
  'operation',
  'host',
  'deny',
  ...RESOURCES,
] as const;

const GRANT_HELP = `
NAME is a user, the subject of a certificate, oidc:SUBJECT for a token, or * for everybody.
A topic or group that ends with * is a prefix. Each option with a value may be repeated.

Examples:
  varve acl grant shop --producer orders
  varve acl grant billing --consumer 'orders.*' --group billing
  varve acl grant ops --admin
  varve acl grant monitor --operation Describe --topic '*' --group '*' --cluster
  varve acl grant intern --deny --consumer salaries`;

export function addAcl(program: Command, context: CommandContext): void {
  const noun = addNoun(program, 'acl', 'grant, revoke and explain rights');
  const withGrant = (name: string, description: string) =>
    noun
      .command(name)
      .description(description)
      .argument('<NAME>')
      .option('--producer <TOPIC>', 'to write, describe and create it', addItem)
      .option('--consumer <TOPIC>', 'to read and describe it', addItem)
      .option('--group <GROUP>', 'to be a member of this group, or a worker of this queue', addItem)
      .option('--transactional-id <ID>', 'to write with it', addItem)
      .option('--yes', 'confirm that a queue loses its hold on retention')
      .option('--admin', 'to do everything')
      .option('--operation <OPERATION>', 'such as Read or Alter, in place of a role', addItem)
      .option('--topic <TOPIC>', 'what the operation is on', addItem)
      .option('--cluster', 'the operation is on the cluster')
      .option('--host <IP>', 'only from this address', addItem)
      .option('--deny', 'a denial, which wins over every grant');
  const grant = withGrant('grant', 'give rights').addHelpText('after', GRANT_HELP);
  addAdminAction(grant, context, async (admin, call, user, options) => {
    const { mode } = await admin.describeCaller(call);
    const acls = await confirming(options, context, (force) =>
      admin.grant({ user, ...grantFields(options) }, { ...call, force }),
    );
    for (const doubt of new Set(acls.map(doubtAbout)))
      if (doubt !== undefined) context.errors.tell(`warning: ${printable(doubt)}\n`);
    if (mode === 'audit') context.errors.tell('access.mode is audit, so no ACL is enforced yet\n');
    // A misspelt grant shows at its first use, and a denial never. The names of certificates and
    // tokens have = or :, and no list of them exists.
    const isPlain = !/[=:*]|^ANONYMOUS$/.test(user);
    if (options.deny && isPlain && !(await admin.listUsers(call)).some(({ name }) => name === user))
      context.errors.tell(`note: no user with a password is named ${printable(user)}\n`);
    return { json: acls, text: table(acls) };
  });

  const revoke = withGrant('revoke', 'take back what grant with the same options gave').option(
    '--all',
    'all grants of the user, or with --deny all its denials',
  );
  addAdminOptions(revoke).action(async (user, options) => {
    const fields = grantFields(options);
    if (options.all && Object.keys(fields).some((field) => field !== 'deny'))
      throw new CommandError(ExitCode.usage, '--all goes with no other option that names a right');
    await withAdmin(context, options, async (admin, call) => {
      const kept =
        options.all && !options.deny
          ? await admin.listAcls({ principal: user, permission: 'deny' }, call)
          : [];
      const acls = await confirming(options, context, (force) =>
        options.all
          ? admin.deleteAcls(
              { principal: user, permission: options.deny ? 'deny' : 'allow' },
              { ...call, force },
            )
          : admin.revoke({ user, ...fields }, { ...call, force }),
      );
      // The user may still have the right through a prefix or a wildcard, so silence would mislead.
      if (acls.length === 0)
        throw new CommandError(
          ExitCode.notFound,
          `${user} has no such ACL; "varve acl list" shows those that there are`,
        );
      if (kept.length > 0)
        context.errors.tell(
          `note: the denials of ${printable(user)} stay; --all --deny lifts them\n`,
        );
      if (!options.all && acls.length < aclsOf({ user, ...fields }).length)
        context.errors.tell(
          `warning: ${printable(user)} had only some of these ACLs; "varve acl list" shows what it still has\n`,
        );
      return { json: acls, text: table(acls) };
    });
  });

  const list = noun
    .command('list')
    .description('list ACLs')
    .argument('[NAME]', 'only those of this user')
    .option('--topic <TOPIC>', 'only those that apply to it', someText)
    .option('--group <GROUP>', 'only those that apply to it', someText);
  addAdminOptions(list).action(async (principal, options) => {
    const { topic, group } = options;
    if (topic !== undefined && group !== undefined)
      throw new CommandError(ExitCode.usage, 'give --topic or --group, not both');
    const name = topic ?? group;
    const on =
      name === undefined
        ? {}
        : { resource: topic === undefined ? 'group' : 'topic', name, pattern: 'match' };
    await withAdmin(context, options, async (admin, call) => {
      const acls = await admin.listAcls({ principal, ...on }, call);
      return { json: acls, text: table(acls) };
    });
  });

  const explain = noun
    .command('explain')
    .description('say whether a user has a right, and why; exits with 4 if not')
    .argument('[NAME]', 'by default you')
    .requiredOption('--operation <OPERATION>', 'such as Read or Write', someText)
    .option('--topic <TOPIC>', 'on this topic', someText)
    .option('--group <GROUP>', 'on this group or queue', someText)
    .option('--transactional-id <ID>', 'on this transactional id', someText)
    .option('--cluster', 'on the cluster')
    .option('--host <IP>', 'from this address', someText);
  addAdminOptions(explain).action(async (user, options) => {
    let isAllowed = false;
    await withAdmin(context, options, async (admin, call) => {
      const response = await admin.explainAccess(
        { user, ...pick(options, ['operation', 'host', ...RESOURCES]) } as AccessQuestion,
        call,
      );
      const { allowed, reason, mode } = response;
      isAllowed = allowed;
      const note =
        allowed || mode === 'enforce' ? '' : `\naccess.mode is ${mode}, so it is not refused yet`;
      return {
        json: response,
        text: `${allowed ? 'allowed' : 'denied'}: ${printable(reason)}${note}\n`,
      };
    });
    if (!isAllowed) throw new CommandError(ExitCode.refused, 'the right is missing');
  });
}

/** The client checks the names of the operations. */
const grantFields = (options: { [field in keyof Grant]?: unknown }) =>
  pick(options, GRANT_FIELDS) as Omit<Grant, 'user'>;

const pick = <T extends object, Key extends keyof T>(
  options: T,
  keys: readonly Key[],
): Pick<T, Key> =>
  Object.fromEntries(keys.flatMap((key) => (key in options ? [[key, options[key]]] : []))) as Pick<
    T,
    Key
  >;

const table = (acls: readonly Acl[]): string =>
  formatColumns(
    ['PRINCIPAL', 'PERMISSION', 'OPERATION', 'RESOURCE', 'NAME', 'HOST'],
    acls.map(({ principal, permission, operation, resource, name, pattern, host }) => [
      principal,
      permission,
      operation,
      resource,
      pattern === 'prefixed' ? `${name}*` : name,
      host,
    ]),
  );

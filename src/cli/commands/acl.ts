import type { AccessQuestion, Acl, Grant } from '../../client/main.ts';
import { checkTopicName } from '../../controller/topics/topic-name.ts';
import { OPERATIONS_ON, WILDCARD } from '../../model/acl.ts';
import { aclsOf } from '../../model/grants.ts';
import { printable } from '../../model/printable.ts';
import { formatColumns } from '../columns.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode } from '../exit-code.ts';
import { type HarmOptions, revokeOptions } from '../warn-of-harm.ts';
import { type AdminOptions, withAdmin } from '../with-admin.ts';

type GrantOptions = AdminOptions & HarmOptions & Omit<Grant, 'user'>;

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

/**
 * Why an ACL will match nothing, or not what was meant. Kafka takes such ACLs, so the broker does,
 * too.
 */
function doubtAbout({ operation, resource, name, pattern }: Acl): string | undefined {
  const known = OPERATIONS_ON[resource];
  if (operation !== 'All' && !known.includes(operation))
    return `no call needs ${operation} on a ${resource}; its operations are ${known.join(', ')}`;
  if (name === WILDCARD && pattern === 'literal') return undefined;
  const shown = JSON.stringify(pattern === 'prefixed' ? name + WILDCARD : name);
  if (name.includes(WILDCARD))
    return `in ${shown}, * stands for itself; only one at the end of a name makes a prefix`;
  if (resource !== 'topic') return undefined;
  const wrong = checkTopicName(pattern === 'prefixed' && /^\.\.?$/.test(name) ? `${name}x` : name);
  const advice = name.includes(',') ? '; repeat the option for each topic' : '';
  return wrong === null ? undefined : `${shown} matches no topic: ${wrong.detail}${advice}`;
}

export const grant = (
  context: CommandContext,
  user: string,
  options: GrantOptions,
): Promise<void> =>
  withAdmin(context, options, async (admin, limits) => {
    const { mode } = await admin.describeCaller(limits);
    const acls = await admin.grant(
      { user, ...pick(options, GRANT_FIELDS) },
      revokeOptions(options, context),
    );
    for (const doubt of new Set(acls.map(doubtAbout)))
      if (doubt !== undefined) context.errors.tell(`warning: ${printable(doubt)}\n`);
    if (mode !== 'enforce')
      context.errors.tell(`access.mode is ${mode}, so no ACL is enforced yet\n`);
    // The names of certificates and tokens have = or :, and no list of them exists.
    const isPlain = !/[=:*]|^ANONYMOUS$/.test(user);
    if (isPlain && !(await admin.listUsers(limits)).some(({ name }) => name === user))
      context.errors.tell(`note: no user with a password is named ${printable(user)}\n`);
    return { json: acls, text: table(acls) };
  });

export async function revoke(
  context: CommandContext,
  user: string,
  options: GrantOptions & { readonly all?: boolean },
): Promise<void> {
  const fields = pick(options, GRANT_FIELDS);
  if (options.all && Object.keys(fields).length > 0)
    throw new CommandError(ExitCode.usage, '--all goes with no other option that names a right');
  await withAdmin(context, options, async (admin) => {
    const limits = revokeOptions(options, context);
    const acls = options.all
      ? await admin.deleteAcls({ principal: user }, limits)
      : await admin.revoke({ user, ...fields }, limits);
    // The user may still have the right through a prefix or a wildcard, so silence would mislead.
    if (acls.length === 0)
      throw new CommandError(
        ExitCode.notFound,
        `${user} has no such ACL; "varve acl list" shows those that there are`,
      );
    if (!options.all && acls.length < aclsOf({ user, ...fields }).length)
      context.errors.tell(
        `warning: ${printable(user)} had only some of these ACLs; "varve acl list" shows what it still has\n`,
      );
    return { json: acls, text: table(acls) };
  });
}

export async function listAcls(
  context: CommandContext,
  principal: string | undefined,
  options: AdminOptions & { readonly topic?: string; readonly group?: string },
): Promise<void> {
  const { topic, group } = options;
  if (topic !== undefined && group !== undefined)
    throw new CommandError(ExitCode.usage, 'give --topic or --group, not both');
  const name = topic ?? group;
  const on =
    name === undefined
      ? {}
      : { resource: topic === undefined ? 'group' : 'topic', name, pattern: 'match' };
  await withAdmin(context, options, async (admin, limits) => {
    const acls = await admin.listAcls({ principal, ...on }, limits);
    return { json: acls, text: table(acls) };
  });
}

export async function explain(
  context: CommandContext,
  user: string | undefined,
  options: AdminOptions & AccessQuestion,
): Promise<void> {
  let isAllowed = false;
  await withAdmin(context, options, async (admin, limits) => {
    const answer = await admin.explainAccess(
      { user, ...pick(options, ['operation', 'host', ...RESOURCES]) },
      limits,
    );
    const { allowed, reason, mode } = answer;
    isAllowed = allowed;
    const note =
      allowed || mode === 'enforce' ? '' : `\naccess.mode is ${mode}, so it is not refused yet`;
    return {
      json: answer,
      text: `${allowed ? 'allowed' : 'denied'}: ${printable(reason)}${note}\n`,
    };
  });
  if (!isAllowed) throw new CommandError(ExitCode.refused, 'the right is missing');
}

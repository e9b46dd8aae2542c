import type { Command } from 'commander';
import type { CommandContext } from './command-context.ts';
import { addConnection, addGroup } from './command-groups.ts';
import { addItem, someText } from './option-values.ts';

const USER_HELP = `
Examples:
  varve user create alice --password-stdin <alice.password
  varve user create billing --generate`;

const GRANT_HELP = `
NAME is a user, the subject of a certificate, oidc:SUBJECT for a token, or * for everybody.
A topic or group that ends with * is a prefix. Each option with a value may be repeated.

Examples:
  varve acl grant shop --producer orders
  varve acl grant billing --consumer 'orders.*' --group billing
  varve acl grant ops --admin
  varve acl grant monitor --operation Describe --topic '*' --group '*' --cluster
  varve acl grant intern --deny --consumer salaries`;

const QUOTA_HELP = `
A rate counts for each second and broker. * stands for each user, client id or address without a quota of its own.

Examples:
  varve quota set --user '*' --produce 10MiB --consume 50MiB
  varve quota set --user batch --produce none
  varve quota set --ip '*' --connections 100`;

/** Gives a command `--json`, the connection and an action whose code is loaded on use. */
function finish<Module, Args extends unknown[]>(
  command: Command,
  context: CommandContext,
  load: () => Promise<Module>,
  pick: (module: Module) => (context: CommandContext, ...args: Args) => Promise<void>,
): void {
  addConnection(command.option('--json', 'print JSON')).action(
    async (...args: unknown[]) => await pick(await load())(context, ...(args as Args)),
  );
}

export function addUser(program: Command, context: CommandContext): void {
  const user = addGroup(program, 'user', 'make and show users that have a password');
  const load = () => import('./commands/user.ts');
  const withPassword = (name: string, description: string): Command =>
    user
      .command(name)
      .description(description)
      .argument('<NAME>')
      .option('--password-stdin', 'read the password from standard input')
      .option('--generate', 'make a random password, and print it');
  const create = withPassword('create', 'make a user, without rights').addHelpText(
    'after',
    USER_HELP,
  );
  finish(create, context, load, (module) => module.createUser);
  finish(
    withPassword('password', 'give a user another password'),
    context,
    load,
    (module) => module.setPassword,
  );
  finish(
    user.command('list').description('list the users'),
    context,
    load,
    (module) => module.listUsers,
  );
  const remove = user
    .command('delete')
    .description('delete a user, and close its connections')
    .argument('<NAME>')
    .option('--yes', 'also if you are logged in as this user; do not wait after a warning');
  finish(remove, context, load, (module) => module.deleteUser);
  const whoami = user
    .command('whoami')
    .description('show as whom the cluster knows you, and its access.mode');
  finish(whoami, context, load, (module) => module.describeCaller);
}

export function addAcl(program: Command, context: CommandContext): void {
  const acl = addGroup(program, 'acl', 'grant, revoke and explain rights');
  const load = () => import('./commands/acl.ts');
  const withGrant = (name: string, description: string): Command =>
    acl
      .command(name)
      .description(description)
      .argument('<NAME>')
      .option('--producer <TOPIC>', 'to write, describe and create it', addItem)
      .option('--consumer <TOPIC>', 'to read and describe it', addItem)
      .option('--group <GROUP>', 'to be a member of this group, or a worker of this queue', addItem)
      .option('--transactional-id <ID>', 'to write with it', addItem)
      .option('--yes', 'do not wait after a warning')
      .option('--admin', 'to do everything')
      .option('--operation <OPERATION>', 'such as Read or Alter, in place of a role', addItem)
      .option('--topic <TOPIC>', 'what the operation is on', addItem)
      .option('--cluster', 'the operation is on the cluster')
      .option('--host <IP>', 'only from this address', addItem)
      .option('--deny', 'a denial, which wins over every grant');
  finish(
    withGrant('grant', 'give rights').addHelpText('after', GRANT_HELP),
    context,
    load,
    (module) => module.grant,
  );
  const revoke = withGrant('revoke', 'take back what grant with the same options gave').option(
    '--all',
    'all ACLs of the user',
  );
  finish(revoke, context, load, (module) => module.revoke);
  const list = acl
    .command('list')
    .description('list ACLs')
    .argument('[NAME]', 'only those of this user')
    .option('--topic <TOPIC>', 'only those that apply to it', someText)
    .option('--group <GROUP>', 'only those that apply to it', someText);
  finish(list, context, load, (module) => module.listAcls);
  const explain = acl
    .command('explain')
    .description('say whether a user has a right, and why; exits with 4 if not')
    .argument('[NAME]', 'by default you')
    .requiredOption('--operation <OPERATION>', 'such as Read or Write', someText)
    .option('--topic <TOPIC>', 'on this topic', someText)
    .option('--group <GROUP>', 'on this group or queue', someText)
    .option('--transactional-id <ID>', 'on this transactional id', someText)
    .option('--cluster', 'on the cluster')
    .option('--host <IP>', 'from this address', someText);
  finish(explain, context, load, (module) => module.explain);
}

export function addQuota(program: Command, context: CommandContext): void {
  const quota = addGroup(program, 'quota', 'limit how much users, clients and addresses may do');
  const load = () => import('./commands/quota.ts');
  const set = quota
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
  finish(set, context, load, (module) => module.setQuota);
  finish(
    quota.command('list').description('list the quotas'),
    context,
    load,
    (module) => module.listQuotas,
  );
}

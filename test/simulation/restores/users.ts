import { aclText } from '../../../src/base/model/acl.ts';
import type { Client } from '../../../src/client/api/client.ts';
import { VarveError } from '../../../src/client/errors.ts';
import { connected, type Scene } from '../actors/scene.ts';
import { type Company, passwordOf, readTopic } from '../whole/company.ts';
import { isSurelyIn, type Ledger, mayBeIn, PRICES } from './ledger.ts';
import { demand, demandWarning, type Outcome } from './outcome.ts';

const FIRST_PASSWORD = 'the first password';
const grantOf = (user: string) => ({ user, consumer: PRICES });

/** By user: how the operator shuts it out. */
const LOCK_OUTS: Record<string, (client: Client) => Promise<unknown>> = {
  dismissed: (client) => client.admin().deleteUser('dismissed'),
  revoked: (client) => client.admin().revoke(grantOf('revoked')),
  leaked: (client) => client.admin().setPassword('leaked', 'the second password'),
};
const USERS = Object.keys(LOCK_OUTS);

/** The users and rights that the original began with. */
export const OLD_ACCESS_FILE = JSON.stringify({
  users: {
    operator: passwordOf('operator'),
    ...Object.fromEntries(USERS.map((user) => [user, FIRST_PASSWORD])),
  },
  grants: USERS.map(grantOf),
});

export async function admitUsers(company: Company): Promise<void> {
  for (const user of USERS)
    await company.change(
      'operator',
      (client) => client.admin().createUser(user, FIRST_PASSWORD),
      'DUPLICATE_RESOURCE',
    );
  await company.change('operator', (client) => client.admin().grant(USERS.map(grantOf)));
}

export async function lockOutUser(company: Company, ledger: Ledger): Promise<void> {
  const user = company.random.pick(USERS);
  if (ledger.lockOuts.has(user)) return;
  const call = ledger.begin();
  ledger.lockOuts.set(user, call);
  await company.change('operator', LOCK_OUTS[user]!, 'RESOURCE_NOT_FOUND');
  ledger.confirm(call);
}

export async function accessOf(client: Client): Promise<string[]> {
  const users = (await client.admin().listUsers()).map(({ name }) => name);
  return [...users, ...(await client.admin().listAcls()).map(aclText)].sort();
}

export async function checkUsers(outcome: Outcome, scene: Scene): Promise<void> {
  const { client, ledger, plan } = outcome;
  const planned = [...plan.users, ...plan.rights]
    .filter(({ fate }) => fate !== 'removed')
    .map((one) => ('user' in one ? one.user : aclText(one.acl)));
  const actual = `${await accessOf(client)}`;
  demand(outcome, 'users and rights are as the plan says', actual === `${planned.sort()}`, actual);
  // What was taken away until the newest backup stays away, whichever is restored.
  const backup = ledger.backups.get(outcome.backups.at(-1)!)!;
  for (const user of USERS) {
    const lockOut = ledger.lockOuts.get(user);
    if (await canRead(scene, user)) {
      demand(outcome, 'who was shut out stays out', !isSurelyIn(lockOut, backup), user);
    } else {
      demand(outcome, 'who had a right keeps it', mayBeIn(lockOut, backup), user);
      // An interrupted run may have made that change.
      demandWarning(
        { ...outcome, warnings: [...outcome.earlierWarnings, ...outcome.warnings] },
        'a user of the file',
        user === 'revoked' ? `User:${user}` : `user ${user}`,
        user,
      );
    }
  }
}

async function canRead(scene: Scene, username: string): Promise<boolean> {
  try {
    await using client = await connected(scene, { auth: { username, password: FIRST_PASSWORD } });
    await readTopic(client, PRICES);
    return true;
  } catch (error) {
    if (VarveError.is(error) && /AUTH\w+_FAILED/.test(error.code)) return false;
    throw error;
  }
}

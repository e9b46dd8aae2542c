import * as v from 'valibot';
import {
  type Acl,
  aclText,
  OPERATIONS,
  principalOf,
  RESOURCES,
  resourceText,
} from '../../../base/model/acl.ts';
import { lossOfHold } from '../../../base/model/confirmation.ts';
import { ApiError } from '../../../base/model/errors.ts';
import { aclsOf, type Grant } from '../../../base/model/grants.ts';
import { counted } from '../../../base/model/quantities.ts';
import { orNothing } from '../../../client/admin/briefly.ts';
import type { Admin } from '../../../client/api/admin.ts';
import type { RetentionHoldOptions } from '../../../client/api/admin-access.ts';
import { deniesSuperUser } from '../../../core/access/wording.ts';
import { whyDeniesNothing } from '../../../core/controller/access/acl-doubts.ts';
import { ACLS_ARE_OFF } from '../../../core/controller/access/acls.ts';
import { withUnit } from '../../operations/setting-text.ts';
import { isSuperUser } from '../../operations/super-users.ts';
import type { AccessChange, Preview } from '../api.ts';
import { aclName, list, oneOf, text, user } from '../inputs.ts';
import { Refusal } from '../refusal.ts';
import { type Change, change, warningsOf } from './change.ts';
import { unknownNames } from './unknown-names.ts';

const password = text(1, 1024);
const names = v.optional(list(aclName, 20));
const flag = v.optional(v.boolean('must be true or false'));
const notPositive = 'must be a number above 0, or null';
const rate = v.optional(v.nullable(v.pipe(v.number(notPositive), v.gtValue(0, notPositive))));

const grant = {
  user,
  producer: names,
  consumer: names,
  topic: names,
  group: names,
  transactionalId: names,
  admin: flag,
  cluster: flag,
  deny: flag,
  operation: v.optional(oneOf(OPERATIONS)),
  host: v.optional(list(text(1, 64), 10)),
};

const RATES = {
  producerByteRate: 'Bytes in',
  consumerByteRate: 'Bytes out',
  controllerMutationRate: 'Partitions created or deleted',
  connectionCreationRate: 'New connections',
} as const;

export const accessChanges: Readonly<Record<AccessChange, Change>> = {
  createUser: change({ user, password }, async ({ user, password }, { admin }) => {
    if (await exists(admin, user)) throw new Refusal(409, `user ${user} exists`);
    return {
      summary: `Creates the user ${user}. ${await aclsOfUser(admin, user)}`,
      apply: () => admin.createUser(user, password).then(() => `Created ${user}.`),
    };
  }),

  setPassword: change({ user, password }, async ({ user, password }, { admin }) => {
    await checkExists(admin, user);
    return {
      summary: `Gives ${user} another password, and ends its logins to the console. The open connections of its programs go on.`,
      apply: () => admin.setPassword(user, password).then(() => `${user} has a new password.`),
    };
  }),

  deleteUser: change({ user }, async ({ user }, { admin }) => {
    await checkExists(admin, user);
    const isOwn = (await admin.describeCaller()).principal === principalOf(user);
    const warning = isOwn
      ? ' You are this user, and may be the last one who can manage users.'
      : '';
    const { force, ...holds } = await endedHolds(admin, { deletedUsers: [user] });
    return {
      summary: `Deletes the user ${user} and its grants, and ends its connections and logins. Its denials stay.${warning}`,
      ...holds,
      typed: user,
      apply: () => admin.deleteUser(user, { force }).then(() => `Deleted ${user}.`),
    };
  }),

  grant: change(grant, async (wanted, { admin, polling }) => {
    const acls = aclsIn(wanted);
    if ((await admin.describeCaller()).mode === 'off') throw new Refusal(409, ACLS_ARE_OFF.detail);
    const missed = acls.map(whyDeniesNothing).find((why) => why !== undefined);
    if (missed !== undefined) throw new Refusal(400, missed);
    if (wanted.deny && (await isSuperUser(admin, wanted.user)))
      throw new Refusal(400, deniesSuperUser(principalOf(wanted.user)));
    const count = counted(acls.length, 'ACL');
    const whom = wanted.user === '*' ? 'everybody' : principalOf(wanted.user);
    const { force, ...holds } = await endedHolds(admin, { createdAcls: acls });
    return {
      summary: `Creates ${count} for ${whom}.${wanted.deny ? ' A denial wins over every grant.' : ''}`,
      table: tableOf(acls),
      ...holds,
      warnings: [...(await unknownNames(polling, acls)), ...(holds.warnings ?? [])],
      apply: () => admin.grant(wanted, { force }).then(() => `Created ${count}.`),
    };
  }),

  revoke: change(
    {
      principal: user,
      host: text(1, 64),
      permission: oneOf(['allow', 'deny']),
      operation: oneOf(OPERATIONS),
      resource: oneOf(RESOURCES),
      name: aclName,
      pattern: oneOf(['literal', 'prefixed']),
    },
    async (filter, { admin }) => {
      const [acl] = await admin.listAcls(filter);
      if (acl === undefined) throw new Refusal(404, 'there is no such ACL');
      const { force, ...holds } = await endedHolds(admin, { deletedAcls: [acl] });
      return {
        summary: `Deletes this ACL: ${aclText(acl)}. Open connections follow at once.`,
        ...holds,
        apply: async () =>
          `Deleted ${counted((await admin.deleteAcls(acl, { force })).length, 'ACL')}.`,
      };
    },
  ),

  setQuota: change(
    {
      user: v.optional(user),
      clientId: v.optional(aclName),
      ip: v.optional(text(1, 64)),
      producerByteRate: rate,
      consumerByteRate: rate,
      controllerMutationRate: rate,
      connectionCreationRate: rate,
    },
    async ({ user, clientId, ip, ...rates }, { admin }) => {
      const whom = Object.entries({ user, 'client id': clientId, address: ip })
        .flatMap(([kind, name]) => (name === undefined ? [] : `${kind} ${name}`))
        .join(' with ');
      if (whom === '') throw new Refusal(400, 'a quota needs a user, a client id or an address');
      const now = (await admin.listQuotas()).find(
        (each) =>
          each.user === user?.replace(/^User:/, '') && each.clientId === clientId && each.ip === ip,
      );
      const changed = (Object.keys(RATES) as (keyof typeof RATES)[]).filter(
        (key) => rates[key] !== undefined && rates[key] !== (now?.[key] ?? null),
      );
      if (changed.length === 0) throw new Refusal(409, `this changes no rate of ${whom}`);
      const wanted = Object.fromEntries(changed.map((key) => [key, rates[key]]));
      return {
        summary: `Changes the quota of ${whom}. Each rate holds for a second, on each broker.`,
        table: [
          ['Rate', 'Now', 'After'],
          ...changed.map((key) => [
            RATES[key],
            withUnit(key, `${now?.[key] ?? 'none'}`),
            withUnit(key, `${rates[key] ?? 'none'}`),
          ]),
        ],
        async apply() {
          await admin.setQuota({ user, clientId, ip }, wanted);
          return `Changed the quota of ${whom}.`;
        },
      };
    },
  ),
};

async function exists(admin: Admin, user: string): Promise<boolean> {
  return (await admin.listUsers()).some(({ name }) => principalOf(name) === principalOf(user));
}

async function checkExists(admin: Admin, user: string): Promise<void> {
  if (!(await exists(admin, user))) throw new Refusal(404, `there is no user ${user}`);
}

/** ACLs outlive their user, so a new user may inherit some. */
async function aclsOfUser(admin: Admin, user: string): Promise<string> {
  const [acl] = await admin.listAcls({ principal: user }, { limit: 1 });
  if (acl === undefined) return 'It has no rights of its own yet.';
  return `ACLs for this name exist already, such as: ${aclText(acl)}.`;
}

function aclsIn(wanted: Grant): Acl[] {
  try {
    return aclsOf(wanted);
  } catch (error) {
    throw error instanceof ApiError ? new Refusal(400, error.message) : error;
  }
}

const tableOf = (acls: readonly Acl[]): NonNullable<Preview['table']> => [
  ['Right', 'On', 'From'],
  ...acls.map((acl) => [
    `${acl.permission} ${acl.operation}`,
    resourceText(acl),
    acl.host === '*' ? 'anywhere' : acl.host,
  ]),
];

/** `force` confirms nothing unless the preview shows a loss. */
async function endedHolds(
  admin: Admin,
  endedBy: Required<RetentionHoldOptions>['endedBy'],
): Promise<Pick<Preview, 'warnings' | 'typed'> & { readonly force: boolean }> {
  const holds = (await orNothing(admin.listRetentionHolds({ endedBy }))) ?? [];
  const impacts = holds.map((hold) => ({ text: lossOfHold(hold), deletes: true }));
  if (holds.length === 0) return { force: false };
  return { ...warningsOf(impacts, holds[0]!.queue), force: true };
}

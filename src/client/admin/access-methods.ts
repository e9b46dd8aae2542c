import { saltPassword } from '../../base/codec/scram.ts';
import { type Acl, type AclFilter, principalOf, type Resource } from '../../base/model/acl.ts';
import { ApiError } from '../../base/model/errors.ts';
import { aclsOf, type Grant, operationOf } from '../../base/model/grants.ts';
import { adminMethods } from '../../base/rpc/api/services.ts';
import { fromErrorMessage } from '../../base/rpc/error-message.ts';
import type * as messages from '../../base/rpc/generated/varve/v1/access.ts';
import type { AccessChange } from '../../base/rpc/generated/varve/v1/admin.ts';
import type { Admin } from '../api/admin.ts';
import type {
  AccessExplanation,
  AccessMethods,
  CallerDescription,
  QuotaEntity,
  QuotaRates,
  RevokeOptions,
} from '../api/admin-access.ts';
import type { CallOptions } from '../api/calls.ts';
import { argumentError, varveErrorOf } from '../errors.ts';
import { forceOf, onlyKnown, text, topicName, wholeNumber } from '../options.ts';
import type { AdminCalls } from './admin-calls.ts';

const RATE_KEYS: { readonly [name in keyof QuotaRates]-?: string } = {
  producerByteRate: 'producer_byte_rate',
  consumerByteRate: 'consumer_byte_rate',
  controllerMutationRate: 'controller_mutation_rate',
  connectionCreationRate: 'connection_creation_rate',
};

/** The ACLs of one request. A broker takes 1 MiB, and is busy with them for about 20 ms. */
const ACLS_AT_A_TIME = 1_000;
const REQUEST_CHARACTERS = 300_000;

export function accessMethods(calls: AdminCalls, admin: Admin): AccessMethods {
  /** Whether the caller confirms that holds on retention end. */
  async function confirms(
    endedBy: Partial<AccessChange>,
    { onHoldsEnd, force, ...options }: RevokeOptions,
  ): Promise<boolean> {
    const isForced = forceOf({ force });
    if (onHoldsEnd === undefined) return isForced;
    const holds = await admin.listRetentionHolds({ ...options, endedBy });
    if (holds.length > 0) await onHoldsEnd(holds);
    return isForced || holds.length > 0;
  }

  function salted(password: string): messages.SaltedPassword[] {
    // The value stays out of the message. PLAIN ends a password at NUL.
    if (typeof password !== 'string' || !/^[^\0]{1,1024}$/.test(password))
      throw argumentError('a password must be a text of 1 to 1024 characters, without NUL');
    return saltPassword(password, calls.env.random);
  }

  async function alterUser(
    name: string,
    change: Partial<messages.UserChange>,
    options: CallOptions,
    force = false,
  ): Promise<void> {
    const base = { name: userName(name), removeAll: true };
    const changes = [{ ...base, passwords: [], removedMechanisms: [], ...change }];
    orThrow(await calls.call(adminMethods.alterUsers, { changes, force }, options));
  }

  async function deleteMatching(
    filters: readonly AclFilter[],
    options: RevokeOptions,
  ): Promise<Acl[]> {
    const force = await confirms({ deletedAcls: filters }, options);
    const response = await calls.call(adminMethods.deleteAcls, { filters, force }, options);
    orThrow(response);
    return response.results.flatMap(({ acls }) => acls as Acl[]);
  }

  return {
    async describeCaller(options = {}) {
      calls.check('describeCaller', options);
      return (await calls.call(adminMethods.describeCaller, {}, options)) as CallerDescription;
    },

    async createUser(name, password, options = {}) {
      calls.check('createUser', options);
      await alterUser(name, { passwords: salted(password), exists: false }, options);
    },

    async setPassword(name, password, options = {}) {
      calls.check('setPassword', options);
      await alterUser(name, { passwords: salted(password), exists: true }, options);
    },

    async deleteUser(name, options = {}) {
      calls.check('deleteUser', options, 'onHoldsEnd', 'force');
      const force = await confirms({ deletedUsers: [userName(name)] }, options);
      await alterUser(name, { exists: true }, options, force);
    },

    async listUsers(options = {}) {
      calls.check('listUsers', options);
      return (await calls.call(adminMethods.listUsers, {}, options)).users;
    },

    async grant(grants, options = {}) {
      calls.check('grant', options, 'onHoldsEnd', 'force');
      const all = aclsIn(grants);
      const denies = all.some(({ permission }) => permission === 'deny');
      const force = denies && (await confirms({ createdAcls: all }, options));
      for (const acls of portionsOf(beginningWith('deny', all)))
        orThrow(await calls.call(adminMethods.createAcls, { acls, force }, options));
      return all;
    },

    async revoke(grants, options = {}) {
      calls.check('revoke', options, 'onHoldsEnd', 'force');
      const deleted: Acl[][] = [];
      for (const filters of portionsOf(beginningWith('allow', aclsIn(grants))))
        deleted.push(await deleteMatching(filters, options));
      return deleted.flat();
    },

    async listAcls(filter = {}, { limit, ...options } = {}) {
      calls.check('listAcls', options, 'limit');
      if (limit !== undefined) wholeNumber('limit', limit, { min: 1, max: 2 ** 31 - 1 });
      const found: Acl[] = [];
      let pageToken: string | undefined;
      do {
        const request = { filter: checked(filter), pageToken };
        const page: messages.ListAclsResponse = await calls.call(
          adminMethods.listAcls,
          request,
          options,
        );
        found.push(...(page.acls as Acl[]));
        pageToken = page.nextPageToken;
      } while (pageToken !== undefined && found.length < (limit ?? Number.POSITIVE_INFINITY));
      return sorted(found.slice(0, limit));
    },

    async deleteAcls(filter, options = {}) {
      calls.check('deleteAcls', options, 'onHoldsEnd', 'force');
      // A value that is undefined by mistake must not widen the filter.
      const values = Object.values(checked(filter));
      if (values.length === 0 || values.some((value) => value === undefined))
        throw argumentError(
          'the filter of `deleteAcls` needs at least one field, and a value for each that it has',
        );
      return sorted(await deleteMatching([checked(filter)], options));
    },

    async listRetentionHolds({ topics = [], endedBy, ...options } = {}) {
      calls.check('listRetentionHolds', options, 'topics', 'endedBy');
      if (!Array.isArray(topics)) throw argumentError('`topics` must be a list of names');
      onlyKnown('`endedBy`', endedBy ?? {}, {
        createdAcls: true,
        deletedAcls: true,
        deletedUsers: true,
      });
      const { createdAcls = [], deletedAcls = [], deletedUsers = [] } = endedBy ?? {};
      const request = {
        topics: topics.map(topicName),
        endedBy: endedBy && {
          createdAcls,
          deletedAcls: deletedAcls.map(checked),
          deletedUsers: deletedUsers.map(userName),
        },
      };
      return (await calls.call(adminMethods.listRetentionHolds, request, options)).holds;
    },

    async explainAccess(query, options = {}) {
      calls.check('explainAccess', options);
      onlyKnown('`explainAccess`', query, {
        user: true,
        host: true,
        operation: true,
        topic: true,
        group: true,
        transactionalId: true,
        cluster: true,
      });
      const { user, host = '', topic, group, transactionalId, cluster } = query;
      const names: { [resource in Resource]: string | undefined } = {
        topic,
        group,
        'transactional-id': transactionalId,
        cluster: cluster ? '' : undefined,
      };
      const given = Object.entries(names).filter(([, name]) => name !== undefined);
      if (given.length !== 1)
        throw argumentError(
          'a right is on exactly one of topic, group, transactionalId and cluster',
        );
      const [resource, name] = given[0]!;
      const request = {
        principal: user === undefined ? '' : principalOf(text('`user`', user)),
        host,
        resource,
        name: text(`\`${resource}\``, name!),
        operation: asArgument(() => operationOf(text('`operation`', query.operation))),
      };
      return (await calls.call(adminMethods.explainAccess, request, options)) as AccessExplanation;
    },

    async setQuota(entity, rates, options = {}) {
      calls.check('setQuota', options);
      onlyKnown('a quota', entity, { user: true, clientId: true, ip: true });
      onlyKnown('the rates of a quota', rates, RATE_KEYS as never);
      const given = Object.entries(rates).filter(([, rate]) => rate !== undefined);
      if (given.length === 0 || given.some(([, rate]) => rate !== null && typeof rate !== 'number'))
        throw argumentError(
          `a quota needs a number or null for one of ${Object.keys(RATE_KEYS).join(', ')}`,
        );
      const change = {
        entity: mapEntity({ ...entity, user: entity.user?.replace(/^User:/, '') }, (name) => {
          if (text('the name of a quota', name) === '')
            throw argumentError("a quota needs a name, or '*' for the default");
          return name === '*' ? '' : name;
        }),
        rates: given.map(([name, rate]) => ({
          key: RATE_KEYS[name as keyof QuotaRates],
          value: rate ?? undefined,
        })),
      };
      orThrow(
        await calls.call(
          adminMethods.alterQuotas,
          { changes: [change], validateOnly: false },
          options,
        ),
      );
    },

    async listQuotas(options = {}) {
      calls.check('listQuotas', options);
      const { quotas } = await calls.call(adminMethods.listQuotas, {}, options);
      const nameOf = (key: string): string =>
        Object.entries(RATE_KEYS).find((each) => each[1] === key)?.[0] ?? key;
      return quotas.map(({ entity = {}, rates }) => ({
        ...mapEntity(entity, (name) => name || '*'),
        ...Object.fromEntries(rates.map(({ key, value }) => [nameOf(key), value])),
      }));
    },
  };
}

const userName = (name: string): string => text('the name of a user', name).replace(/^User:/, '');

const aclsIn = (grants: Grant | readonly Grant[]): Acl[] =>
  asArgument(() => [grants].flat().flatMap(aclsOf));

function asArgument<T>(read: () => T): T {
  try {
    return read();
  } catch (error) {
    throw error instanceof ApiError ? argumentError(error.message) : error;
  }
}

function* portionsOf(acls: readonly Acl[]): Generator<Acl[]> {
  let portion: Acl[] = [];
  let characters = 0;
  for (const acl of acls) {
    characters += acl.principal.length + acl.name.length;
    if (portion.push(acl) < ACLS_AT_A_TIME && characters < REQUEST_CHARACTERS) continue;
    yield portion;
    [portion, characters] = [[], 0];
  }
  if (portion.length > 0) yield portion;
}

function checked(filter: AclFilter): AclFilter {
  onlyKnown('a filter of ACLs', filter, {
    principal: true,
    host: true,
    permission: true,
    operation: true,
    resource: true,
    name: true,
    pattern: true,
  });
  for (const [field, value] of Object.entries(filter))
    if (value !== undefined) text(`\`${field}\``, value);
  return filter.principal === undefined
    ? filter
    : { ...filter, principal: principalOf(filter.principal) };
}

const sorted = (acls: readonly Acl[]): Acl[] =>
  acls
    .map((acl) => ({
      acl,
      key: [acl.principal, acl.resource, acl.name, acl.pattern, acl.operation, acl.host].join('\0'),
    }))
    .sort((a, b) => (a.key < b.key ? -1 : 1))
    .map(({ acl }) => acl);

const mapEntity = (entity: QuotaEntity, map: (name: string) => string): QuotaEntity =>
  Object.fromEntries(
    Object.entries(entity).flatMap(([part, name]) =>
      name === undefined ? [] : [[part, map(name)]],
    ),
  );

function orThrow({ results }: { readonly results: readonly messages.ItemResult[] }): void {
  const failed = results.find(({ error }) => error !== undefined)?.error;
  if (failed === undefined) return;
  const { error, message } = fromErrorMessage(failed);
  throw varveErrorOf(error, message);
}

/**
 * If a later request fails, the earlier ones must not leave an ACL that allows without the one that
 * denies.
 */
function beginningWith(first: Acl['permission'], acls: readonly Acl[]): Acl[] {
  return acls.toSorted((a, b) => Number(b.permission === first) - Number(a.permission === first));
}

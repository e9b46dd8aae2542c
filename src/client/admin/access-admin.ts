import { saltPassword } from '../../codec/scram.ts';
import {
  type Acl,
  type AclFilter,
  type Operation,
  principalOf,
  type Resource,
} from '../../model/acl.ts';
import { ApiError } from '../../model/errors.ts';
import { aclsOf, type Grant, operationOf } from '../../model/grants.ts';
import { adminMethods } from '../../rpc/api/services.ts';
import { fromErrorMessage } from '../../rpc/error-message.ts';
import type * as messages from '../../rpc/generated/varve/v1/access.ts';
import type { AccessChange, RetentionHold } from '../../rpc/generated/varve/v1/admin.ts';
import type { Method } from '../../rpc/method.ts';
import type { Logger } from '../../telemetry/logger.ts';
import type { ClientEnv } from '../client-env.ts';
import { argumentError, varveErrorOf } from '../errors.ts';
import { onlyKnown, text, topicName, wholeNumber } from '../options.ts';
import type { CallOptions } from './admin-calls.ts';
import { BRIEFLY, orNothing } from './briefly.ts';

export type AccessMode = 'off' | 'audit' | 'enforce';

export interface CallerDescription {
  /** Such as `User:alice`. */
  readonly principal: string;
  /** The address that the broker sees. */
  readonly host: string;
  readonly mode: AccessMode;
}

export interface UserDescription {
  readonly name: string;
  readonly passwords: readonly { readonly mechanism: string; readonly iterations: number }[];
}

/** One operation on one of `topic`, `group`, `transactionalId` and `cluster`. */
export interface AccessQuestion {
  /** By default the caller. */
  readonly user?: string | undefined;
  readonly host?: string | undefined;
  readonly operation: Operation;
  readonly topic?: string | undefined;
  readonly group?: string | undefined;
  readonly transactionalId?: string | undefined;
  readonly cluster?: boolean | undefined;
}

export interface AccessExplanation {
  /** What holds in the mode `enforce`. */
  readonly allowed: boolean;
  readonly reason: string;
  /** The ACL that decides, if one does. */
  readonly acl?: Acl | undefined;
  readonly mode: AccessMode;
}

/**
 * A user, a client id, both, or an IP address. `*` stands for each one that has no quota of its
 * own.
 */
export interface QuotaEntity {
  readonly user?: string | undefined;
  readonly clientId?: string | undefined;
  readonly ip?: string | undefined;
}

/** For each second and broker. */
export interface QuotaRates<Rate = number> {
  readonly producerByteRate?: Rate | undefined;
  readonly consumerByteRate?: Rate | undefined;
  /** Partitions that are created or deleted. */
  readonly controllerMutationRate?: Rate | undefined;
  /** Only for an `ip`. */
  readonly connectionCreationRate?: Rate | undefined;
}

export interface Quota extends QuotaEntity, QuotaRates {}

export interface RevokeOptions extends CallOptions {
  /**
   * Is called first if queues will lose their last reader, and with it their hold on retention. If
   * it throws, nothing changes. By default the client logs a warning.
   */
  readonly onHoldsEnd?: (holds: readonly RetentionHold[]) => unknown;
}

export interface RetentionHoldOptions extends CallOptions {
  /** All by default. */
  readonly topics?: readonly string[];
  /** Lists only the holds that this change would end. */
  readonly endedBy?: Partial<AccessChange>;
}

export const endOfHoldText = ({ queue, topic }: RetentionHold): string =>
  `queue ${queue} loses the last user who may work on ${topic}, so retention may delete its unfinished jobs there`;

export type AdminCall = <Request, Response>(
  method: Method<Request, Response>,
  request: Request,
  options: CallOptions,
) => Promise<Response>;

const RATE_KEYS: { readonly [name in keyof QuotaRates]-?: string } = {
  producerByteRate: 'producer_byte_rate',
  consumerByteRate: 'consumer_byte_rate',
  controllerMutationRate: 'controller_mutation_rate',
  connectionCreationRate: 'connection_creation_rate',
};

/** The ACLs of one request. A broker takes 1 MiB, and is busy with them for about 20 ms. */
const ACLS_AT_A_TIME = 1_000;
const REQUEST_CHARACTERS = 300_000;

/** The calls of `Admin` for users, rights and quotas. */
export class AccessAdmin {
  readonly #random: ClientEnv['random'];
  readonly #send: AdminCall;
  readonly #logger: Logger;

  constructor(env: ClientEnv, send: AdminCall, logger: Logger) {
    this.#logger = logger;
    this.#random = env.random;
    this.#send = send;
  }

  /** The name under which the cluster knows this client, and whether it enforces rights. */
  async describeCaller(options: CallOptions = {}): Promise<CallerDescription> {
    return (await this.#call(adminMethods.describeCaller, {}, options)) as CallerDescription;
  }

  /**
   * Creates a user without rights. The password does not leave this process, only a salted hash of
   * it.
   */
  async createUser(name: string, password: string, options: CallOptions = {}): Promise<void> {
    await this.#alterUser(name, { passwords: this.#salted(password), exists: false }, options);
  }

  /**
   * Gives a user another password. Its open streams and Kafka connections go on, but each new gRPC
   * call needs the new one.
   */
  async setPassword(name: string, password: string, options: CallOptions = {}): Promise<void> {
    await this.#alterUser(name, { passwords: this.#salted(password), exists: true }, options);
  }

  /** Deletes a user, and closes its connections. Its ACLs stay, as in Kafka. */
  async deleteUser(name: string, { onHoldsEnd, ...options }: RevokeOptions = {}): Promise<void> {
    await this.#warnOfHolds({ deletedUsers: [userName(name)] }, onHoldsEnd, options);
    await this.#alterUser(name, { exists: true }, options);
  }

  async listUsers(options: CallOptions = {}): Promise<readonly UserDescription[]> {
    return (await this.#call(adminMethods.listUsers, {}, options)).users;
  }

  /** Creates the ACLs that the grants stand for, and returns them. To repeat it does no harm. */
  async grant(
    grants: Grant | readonly Grant[],
    { onHoldsEnd, ...options }: RevokeOptions = {},
  ): Promise<Acl[]> {
    const all = aclsIn(grants);
    if (all.some(({ permission }) => permission === 'deny'))
      await this.#warnOfHolds({ createdAcls: all }, onHoldsEnd, options);
    for (const acls of portionsOf(beginningWith('deny', all)))
      orThrow(await this.#call(adminMethods.createAcls, { acls }, options));
    return all;
  }

  /** Deletes exactly the ACLs that `grant` would create, and returns those that there were. */
  async revoke(
    grants: Grant | readonly Grant[],
    { onHoldsEnd, ...options }: RevokeOptions = {},
  ): Promise<Acl[]> {
    const deleted: Acl[][] = [];
    for (const filters of portionsOf(beginningWith('allow', aclsIn(grants)))) {
      await this.#warnOfHolds({ deletedAcls: filters }, onHoldsEnd, options);
      deleted.push(await this.#delete(filters, options));
    }
    return deleted.flat();
  }

  /**
   * Sorted by principal, then by resource. With `limit` the broker chooses which of them it
   * returns. `timeoutMs` holds for each 1,000.
   */
  async listAcls(
    filter: AclFilter = {},
    { limit, ...options }: CallOptions & { readonly limit?: number } = {},
  ): Promise<Acl[]> {
    if (limit !== undefined) wholeNumber('limit', limit, { min: 1, max: 2 ** 31 - 1 });
    const found: Acl[] = [];
    let pageToken: string | undefined;
    do {
      const request = { filter: checked(filter), pageToken };
      const page: messages.ListAclsResponse = await this.#call(
        adminMethods.listAcls,
        request,
        options,
      );
      found.push(...(page.acls as Acl[]));
      pageToken = page.nextPageToken;
    } while (pageToken !== undefined && found.length < (limit ?? Number.POSITIVE_INFINITY));
    return sorted(found.slice(0, limit));
  }

  /** Deletes the ACLs that the filter selects, and returns them. */
  async deleteAcls(
    filter: AclFilter,
    { onHoldsEnd, ...options }: RevokeOptions = {},
  ): Promise<Acl[]> {
    // A value that is undefined by mistake must not widen the filter.
    const values = Object.values(checked(filter));
    if (values.length === 0 || values.some((value) => value === undefined))
      throw argumentError(
        'the filter of `deleteAcls` needs at least one field, and a value for each that it has',
      );
    await this.#warnOfHolds({ deletedAcls: [checked(filter)] }, onHoldsEnd, options);
    return sorted(await this.#delete([checked(filter)], options));
  }

  /**
   * The queues for whose unfinished jobs retention waits, in topics whose settings you may read.
   */
  async listRetentionHolds({
    topics = [],
    endedBy,
    ...options
  }: RetentionHoldOptions = {}): Promise<readonly RetentionHold[]> {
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
    return (await this.#call(adminMethods.listRetentionHolds, request, options)).holds;
  }

  /** Says whether a user has a right, and why. Everybody may ask about their own rights. */
  async explainAccess(
    question: AccessQuestion,
    options: CallOptions = {},
  ): Promise<AccessExplanation> {
    onlyKnown('`explainAccess`', question, {
      user: true,
      host: true,
      operation: true,
      topic: true,
      group: true,
      transactionalId: true,
      cluster: true,
    });
    const { user, host = '', topic, group, transactionalId, cluster } = question;
    const names: { [resource in Resource]: string | undefined } = {
      topic,
      group,
      'transactional-id': transactionalId,
      cluster: cluster ? '' : undefined,
    };
    const given = Object.entries(names).filter(([, name]) => name !== undefined);
    if (given.length !== 1)
      throw argumentError('a right is on exactly one of topic, group, transactionalId and cluster');
    const [resource, name] = given[0]!;
    const request = {
      principal: user === undefined ? '' : principalOf(text('`user`', user)),
      host,
      resource,
      name: text(`\`${resource}\``, name!),
      operation: asArgument(() => operationOf(text('`operation`', question.operation))),
    };
    return (await this.#call(adminMethods.explainAccess, request, options)) as AccessExplanation;
  }

  /** Sets rates of a quota. Null removes one, and those that are left out stay. */
  async setQuota(
    entity: QuotaEntity,
    rates: QuotaRates<number | null>,
    options: CallOptions = {},
  ): Promise<void> {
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
      await this.#call(
        adminMethods.alterQuotas,
        { changes: [change], validateOnly: false },
        options,
      ),
    );
  }

  async listQuotas(options: CallOptions = {}): Promise<Quota[]> {
    const { quotas } = await this.#call(adminMethods.listQuotas, {}, options);
    const nameOf = (key: string): string =>
      Object.entries(RATE_KEYS).find((each) => each[1] === key)?.[0] ?? key;
    return quotas.map(({ entity = {}, rates }) => ({
      ...mapEntity(entity, (name) => name || '*'),
      ...Object.fromEntries(rates.map(({ key, value }) => [nameOf(key), value])),
    }));
  }

  /** A revocation may be urgent, so it goes on without an answer. An older broker has none. */
  async #warnOfHolds(
    endedBy: Partial<AccessChange>,
    onHoldsEnd: RevokeOptions['onHoldsEnd'],
    options: CallOptions,
  ): Promise<void> {
    const timeoutMs = Math.min(options.timeoutMs ?? BRIEFLY.timeoutMs, BRIEFLY.timeoutMs);
    const holds = await orNothing(this.listRetentionHolds({ ...options, timeoutMs, endedBy }));
    if (!holds?.length) return;
    if (onHoldsEnd !== undefined) await onHoldsEnd(holds);
    else for (const hold of holds) this.#logger.warn({ ...hold }, endOfHoldText(hold));
  }

  #salted(password: string): messages.SaltedPassword[] {
    // The value stays out of the message. PLAIN ends a password at NUL.
    if (typeof password !== 'string' || !/^[^\0]{1,1024}$/.test(password))
      throw argumentError('a password must be a text of 1 to 1024 characters, without NUL');
    return saltPassword(password, this.#random);
  }

  async #alterUser(
    name: string,
    change: Partial<messages.UserChange>,
    options: CallOptions,
  ): Promise<void> {
    const base = { name: userName(name), removeAll: true };
    const changes = [{ ...base, passwords: [], removedMechanisms: [], ...change }];
    orThrow(await this.#call(adminMethods.alterUsers, { changes }, options));
  }

  async #delete(filters: readonly AclFilter[], options: CallOptions): Promise<Acl[]> {
    const answer = await this.#call(adminMethods.deleteAcls, { filters }, options);
    orThrow(answer);
    return answer.results.flatMap(({ acls }) => acls as Acl[]);
  }

  #call<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    options: CallOptions,
  ): Promise<Response> {
    onlyKnown('this call', options, { signal: true, timeoutMs: true });
    return this.#send(method, request, options);
  }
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

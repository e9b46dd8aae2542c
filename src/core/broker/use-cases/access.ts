import {
  type Acl,
  CLUSTER_NAME,
  OPERATIONS,
  type Operation,
  type Resource,
  type Right,
} from '../../../base/model/acl.ts';
import { errorOf, refuse } from '../../../base/model/refusal.ts';
import type * as messages from '../../../base/rpc/generated/varve/v1/access.ts';
import { checkFilter, isPageToken, pageOf } from '../../access/acl-filter.ts';
import { deniesSuperUser } from '../../access/wording.ts';
import { whyDeniesNothing } from '../../controller/access/acl-doubts.ts';
import { checkAcl } from '../../controller/access/acls.ts';
import { checkDeniedNames, whyMisspelt } from './idle-denials.ts';
import { isConfirmed } from './kept-records.ts';
import { onCluster } from './rights.ts';
import { AT_CONTROLLER, demand, type UseCaseTable } from './use-case.ts';

/** `access.proto` documents these. */
export interface AccessUseCases {
  describeCaller(): messages.DescribeCallerResponse;
  explainAccess(request: messages.ExplainAccessRequest): messages.ExplainAccessResponse;
  /**
   * The operations that the caller may do on a resource, whether or not it exists. The cluster
   * needs no name.
   */
  allowedOperations(resource: Resource, name?: string): Operation[];
  /**
   * For a part of a response that is left out without the right. That is not a denial, so the audit
   * log does not get it.
   */
  may(operation: Operation, resource: Resource, name: string): boolean;
  /**
   * Refuses all if a denial cannot match what it seems to, or is for a super user, unless they are
   * taken as by Kafka.
   */
  createAcls(
    request: messages.CreateAclsRequest,
    taken?: 'as by Kafka',
  ): Promise<messages.CreateAclsResponse>;
  deleteAcls(request: messages.DeleteAclsRequest): Promise<messages.DeleteAclsResponse>;
  listAcls(request: messages.ListAclsRequest): messages.ListAclsResponse;
  /** Refuses all if a new name has blanks at its ends, unless they are taken as by Kafka. */
  alterUsers(
    request: messages.AlterUsersRequest,
    taken?: 'as by Kafka',
  ): Promise<messages.AlterUsersResponse>;
  listUsers(): messages.ListUsersResponse;
  alterQuotas(request: messages.AlterQuotasRequest): Promise<messages.AlterQuotasResponse>;
  listQuotas(): messages.ListQuotasResponse;
}

export const accessUseCases: UseCaseTable<AccessUseCases> = {
  describeCaller: {
    isSync: true,
    needs: () => [],
    run: ({ caller: { principal, host }, access: { mode } }) => ({ principal, host, mode }),
  },
  explainAccess: {
    isSync: true,
    needs: () => [],
    run(context, { principal, host, operation, resource, name }) {
      const { access, caller } = context;
      const isOwn = principal === '' || principal === caller.principal;
      if (!isOwn) demand(context, [onCluster('Describe')]);
      const wrong = checkFilter({ operation, resource });
      if (wrong !== null) throw errorOf(wrong);
      const subject = isOwn ? { ...caller, host: host || caller.host } : { principal, host };
      const right = { operation, resource, name: resource === 'cluster' ? CLUSTER_NAME : name };
      return { ...access.explain(subject, right as Right), mode: access.mode };
    },
  },
  allowedOperations: {
    isSync: true,
    needs: () => [],
    run: ({ access, caller }, resource, name = CLUSTER_NAME) =>
      OPERATIONS.filter(
        (operation) => operation !== 'All' && access.shows(caller, { operation, resource, name }),
      ),
  },
  may: {
    isSync: true,
    needs: () => [],
    run: ({ access, caller }, operation, resource, name) =>
      access.shows(caller, { operation, resource, name }),
  },
  createAcls: {
    judgedBy: 'rights',
    rehearse: AT_CONTROLLER,
    needs: () => [onCluster('Alter')],
    changes: ({ acls }) => acls.map((acl) => ({ ...acl })),
    async run(context, request, taken) {
      const granted = new Set(
        request.acls.filter((acl) => acl.permission === 'allow').map((acl) => acl.principal),
      );
      for (const acl of taken === 'as by Kafka' ? [] : request.acls) {
        if (acl.permission !== 'deny' || checkAcl(acl) !== null) continue;
        const why = context.access.isSuper(acl)
          ? deniesSuperUser(acl.principal)
          : (whyDeniesNothing(acl as Acl) ??
            (granted.has(acl.principal) ? undefined : whyMisspelt(context, acl.principal)));
        if (why !== undefined) throw errorOf(refuse('INVALID_REQUEST', why));
      }
      const denials = request.acls.filter(({ permission }) => permission === 'deny');
      if (!isConfirmed(context, request.force)) checkDeniedNames(context, denials);
      if (denials.length > 0)
        context.features.checkRights(context, { createdAcls: request.acls }, request.force);
      return await context.controller.createAcls(request, context.caller);
    },
  },
  deleteAcls: {
    judgedBy: 'rights',
    rehearse: AT_CONTROLLER,
    needs: () => [onCluster('Alter')],
    changes: ({ filters }) => filters.map((filter) => ({ ...filter })),
    async run(context, request) {
      context.features.checkRights(context, { deletedAcls: request.filters }, request.force);
      return await context.controller.deleteAcls(request, context.caller);
    },
  },
  listAcls: {
    isSync: true,
    needs: () => [onCluster('Describe')],
    run({ metadata }, { filter = {}, pageToken }) {
      const wrong = checkFilter(filter);
      if (wrong !== null) throw errorOf(wrong);
      if (pageToken && !isPageToken(pageToken))
        throw errorOf(refuse('INVALID_REQUEST', 'the page token must be one from an answer'));
      return pageOf(metadata.image.access, filter, pageToken || undefined);
    },
  },
  alterUsers: {
    judgedBy: 'rights',
    rehearse: AT_CONTROLLER,
    needs: () => [onCluster('Alter')],
    changes: ({ changes }) =>
      changes.map(({ name, passwords, removedMechanisms, removeAll }) => ({
        user: name,
        set: passwords.map(({ mechanism }) => mechanism),
        removed: removeAll ? 'all' : removedMechanisms,
      })),
    async run(context, request, taken) {
      for (const { name, passwords, exists } of taken === 'as by Kafka' ? [] : request.changes) {
        const isNew =
          passwords.length > 0 && !exists && !context.metadata.image.access.users.has(name);
        if (!isNew || name === name.trim()) continue;
        const why = `user name ${JSON.stringify(name.slice(0, 300))} must not begin or end with a blank`;
        throw errorOf(refuse('UNACCEPTABLE_CREDENTIAL', why));
      }
      const deletedUsers = request.changes.flatMap(({ name, passwords, removeAll }) =>
        removeAll && passwords.length === 0 ? name : [],
      );
      if (deletedUsers.length > 0)
        context.features.checkRights(context, { deletedUsers }, request.force);
      return await context.controller.alterUsers(request, context.caller);
    },
  },
  listUsers: {
    isSync: true,
    needs: () => [onCluster('Describe')],
    run: ({ metadata }) => ({
      users: Array.from(metadata.image.access.users.values(), ({ name, verifiers }) => ({
        name,
        passwords: verifiers.map(({ mechanism, iterations }) => ({ mechanism, iterations })),
      })).sort((a, b) => (a.name < b.name ? -1 : 1)),
    }),
  },
  alterQuotas: {
    rehearse: AT_CONTROLLER,
    needs: () => [onCluster('AlterConfigs')],
    changes: ({ changes, validateOnly }) =>
      validateOnly ? [] : changes.map(({ entity, rates }) => ({ ...entity, rates })),
    run: ({ controller, caller }, request) => controller.alterQuotas(request, caller),
  },
  listQuotas: {
    isSync: true,
    needs: () => [onCluster('DescribeConfigs')],
    run: ({ metadata }) => ({
      quotas: [...metadata.image.access.quotas]
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .map(([, { entity, rates }]) => ({
          entity,
          rates: Object.entries(rates).map(([key, value]) => ({ key, value })),
        })),
    }),
  },
};

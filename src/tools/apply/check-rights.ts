import {
  type Acl,
  CLUSTER_NAME,
  type Operation,
  type Resource,
  type Right,
  WILDCARD,
} from '../../base/model/acl.ts';
import type { Admin } from '../../client/api/admin.ts';
import type { CallOptions } from '../../client/api/calls.ts';
import { VarveError } from '../../client/errors.ts';
import { denial } from '../../core/access/wording.ts';
import { ACLS_ARE_OFF } from '../../core/controller/access/acls.ts';
import { mayOverlap } from './plan-acls.ts';
import { withLine } from './run-step.ts';
import { removedTopics, type Step } from './steps.ts';

const on = (resource: Resource, operation: Operation, name: string = CLUSTER_NAME): Right => ({
  resource,
  operation,
  name,
});

/** Refuses a plan that a missing right would stop halfway. */
export async function checkRights(
  admin: Admin,
  steps: readonly Step[],
  principal: string,
  call: CallOptions,
): Promise<void> {
  const granting = steps.find(({ action }) => action === 'create-acl');
  if (granting !== undefined && (await admin.describeCaller(call)).mode === 'off') {
    const refusal = new VarveError(ACLS_ARE_OFF.error.name, ACLS_ARE_OFF.detail);
    await withLine(granting, Promise.reject(refusal));
  }
  // Grants and lifted denials run first, and may be what gives the caller a right.
  const given = steps.flatMap((step) =>
    'acl' in step && (step.action === 'create-acl') === (step.acl.permission === 'allow')
      ? step.acl
      : [],
  );
  const refusalOf = async (right: Right): Promise<VarveError | undefined> => {
    const { resource, operation, name } = right;
    const wanted: Acl = {
      ...right,
      principal,
      host: WILDCARD,
      pattern: 'literal',
      permission: 'allow',
    };
    if (given.some((acl) => mayOverlap(acl, wanted))) return undefined;
    const question = { operation, [resource]: resource === 'cluster' || name };
    const access = await admin.explainAccess(question, call);
    if (access.mode !== 'enforce' || access.allowed) return undefined;
    const createsTopic = resource === 'topic' && operation === 'Create';
    if (createsTopic && !(await refusalOf(on('cluster', 'Create')))) return undefined;
    const { error, detail } = denial(principal, right, access.acl !== undefined);
    return new VarveError(error.name, detail);
  };
  const checked = new Set<string>();
  for (const step of steps)
    for (const right of rightsOf(step)) {
      const key = JSON.stringify(right);
      if (checked.has(key)) continue;
      checked.add(key);
      await withLine(
        step,
        refusalOf(right).then((error) => error && Promise.reject(error)),
      );
    }
}

/** What the brokers demand. The cluster cannot validate a deletion, nor a step that needs an earlier one. */
function rightsOf(step: Step): Right[] {
  switch (step.action) {
    case 'create-topic':
    case 'configure-topic':
      return [];
    case 'add-partitions':
      return [on('topic', 'Alter', step.name)];
    case 'delete-topic':
      return [on('topic', 'Delete', step.name)];
    case 'create-queue':
    case 'change-queue': {
      const { topics, deadLetters } = step.after;
      const removed = step.action === 'change-queue' ? removedTopics(step) : [];
      return [
        on('group', 'AlterConfigs', step.name),
        ...[...topics, ...removed].map((topic) => on('topic', 'Read', topic)),
        ...(['Create', 'Write', 'AlterConfigs'] as const).map((each) =>
          on('topic', each, deadLetters),
        ),
      ];
    }
    case 'delete-queue':
      return [on('group', 'Delete', step.name)];
    case 'change-replicas':
    case 'create-acl':
    case 'delete-acl':
      return [on('cluster', 'Alter')];
    case 'set-quota':
    case 'delete-quota':
      return [on('cluster', 'AlterConfigs')];
  }
}

import { mistake } from '../../base/config/yaml-value.ts';
import { type Acl, aclText, EVERY_USER } from '../../base/model/acl.ts';
import { doubtAbout, whyDeniesNothing } from '../../core/controller/access/acl-doubts.ts';
import { aclKey, type ClusterState, type Declarations, type Scope } from './resources.ts';
import type { Step } from './steps.ts';

type AclStep = Extract<Step, { acl: unknown }>;

interface AclPlan {
  /** Before all other steps, as a worker ends if its queue gets a topic that it may not read. */
  readonly first: readonly Step[];
  /** After all others, as these may limit workers or the caller. */
  readonly last: readonly Step[];
  readonly notes: readonly string[];
}

export function planAcls({ acls }: Declarations, state: ClusterState, pruned: Scope): AclPlan {
  if (acls === undefined) return { first: [], last: [], notes: [] };
  const wanted = new Map(acls.map((each) => [aclKey(each.acl), each]));
  const existing = new Set(state.acls.map(aclKey));
  const steps: AclStep[] = [];
  const notes = new Set<string>();
  for (const [key, { at, acl }] of wanted) {
    const doubt = doubtAbout(acl);
    if (doubt !== undefined) notes.add(`${at}: ${doubt}`);
    if (existing.has(key)) continue;
    const missed = whyDeniesNothing(acl);
    if (missed !== undefined) throw mistake(at, missed);
    if (acl.permission === 'deny' && acl.principal === state.caller)
      throw mistake(
        at,
        `this denies a right to ${state.caller}, who applies the file; apply it as another user`,
      );
    steps.push({ action: 'create-acl', at, name: acl.name, acl });
  }
  for (const acl of state.acls) {
    if (wanted.has(aclKey(acl))) continue;
    if (!pruned.acl(acl)) {
      if (acl.permission === 'allow' && pruned.name(acl.principal.replace(/^User:/, '')))
        notes.add(`an ACL stays, as the prefixes do not cover what it is on: ${aclText(acl)}`);
    } else if (acl.permission === 'allow' && [state.caller, EVERY_USER].includes(acl.principal))
      notes.add(`an ACL stays, as it is one of your own rights: ${aclText(acl)}`);
    else steps.push({ action: 'delete-acl', name: acl.name, acl });
  }
  return { ...inOrder(steps), notes: [...notes] };
}

export function aclsAfter(steps: readonly Step[], before: readonly Acl[]): Acl[] {
  const byKey = new Map(before.map((acl) => [aclKey(acl), acl]));
  for (const step of steps) {
    if (step.action === 'create-acl') byKey.set(aclKey(step.acl), step.acl);
    if (step.action === 'delete-acl') byKey.delete(aclKey(step.acl));
  }
  return [...byKey.values()];
}

/** Gives before it takes. But an interrupted run must allow nothing that both files forbid. */
function inOrder(steps: readonly AclStep[]): Omit<AclPlan, 'notes'> {
  const {
    'create-acl deny': denials = [],
    'create-acl allow': grants = [],
    'delete-acl allow': revocations = [],
    'delete-acl deny': lifts = [],
  } = Object.groupBy(steps, ({ action, acl }) => `${action} ${acl.permission}`);
  const limiting = (taking: AclStep[], giving: AclStep[]) =>
    taking.filter(({ acl }) => giving.some((each) => mayOverlap(acl, each.acl)));
  const first = new Set([
    ...limiting(denials, [...grants, ...lifts]),
    ...grants,
    ...limiting(revocations, lifts),
    ...lifts,
  ]);
  return {
    first: [...first],
    last: [...denials, ...revocations].filter((step) => !first.has(step)),
  };
}

/** Whether two ACLs may apply to one request. Other operations imply those that describe. */
export function mayOverlap(a: Acl, b: Acl): boolean {
  const either = (test: (one: Acl, other: Acl) => boolean) => test(a, b) || test(b, a);
  return (
    a.resource === b.resource &&
    either(({ principal }, other) => [EVERY_USER, other.principal].includes(principal)) &&
    either(({ name, pattern }, other) =>
      pattern === 'literal' ? ['*', other.name].includes(name) : other.name.startsWith(name),
    ) &&
    either(
      ({ operation, permission }, other) =>
        ['All', other.operation].includes(operation) ||
        (permission === 'deny' && operation.startsWith('Describe')),
    )
  );
}

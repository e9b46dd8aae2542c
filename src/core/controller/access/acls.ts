import { type Acl, type AclFilter, CLUSTER_NAME, WILDCARD } from '../../../base/model/acl.ts';
import { canonicalAddress } from '../../../base/model/hosts.ts';
import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import type * as messages from '../../../base/rpc/generated/varve/v1/access.ts';
import { type AccessMode, modeOf } from '../../access/access-config.ts';
import { candidatesFor, checkFilter, matches } from '../../access/acl-filter.ts';
import { hasAcl, siblingsOf } from '../../metadata/access.ts';
import type { ChangePlan } from '../change-plan.ts';
import { checkText, resultOf } from './access-checks.ts';

/** A node reads all of them in one step when it loads a snapshot. */
const MAX_ACLS = 200_000;
/** A check walks through those of one principal on one resource. */
const MAX_SIBLINGS = 1_000;
/** The ACLs that the filters of one request may look at together. */
const MAX_SEARCHED = 5 * MAX_ACLS;

/** What a request for ACLs gets while nothing would look at them. */
export const ACLS_ARE_OFF: Refusal = refuse(
  'SECURITY_DISABLED',
  'access.mode is off, so an ACL would have no effect; run "varve config set access.mode=audit" to prepare ACLs, and then set it to enforce',
);

/** Creates the ACLs of a request. @param own the mode in this node's settings, if it runs */
export function createRequestedAcls(
  plan: ChangePlan,
  acls: readonly messages.Acl[],
  own: AccessMode | undefined,
): messages.ItemResult[] {
  const isOff = own !== undefined && modeOf(plan.image, own) === 'off';
  return isOff ? acls.map(() => resultOf(ACLS_ARE_OFF)) : createAcls(plan, acls);
}

export function createAcls(plan: ChangePlan, acls: readonly messages.Acl[]): messages.ItemResult[] {
  return acls.map((acl) => resultOf(checkAcl(acl) ?? add(plan, acl as Acl)));
}

function add(plan: ChangePlan, acl: Acl): Refusal | null {
  const { access } = plan.image;
  if (hasAcl(access, acl)) return null;
  if (access.aclCount >= MAX_ACLS)
    return refuse('POLICY_VIOLATION', `a cluster has at most ${MAX_ACLS} ACLs; use prefixes`);
  if (siblingsOf(access, acl).length >= MAX_SIBLINGS) {
    const detail = `a principal has at most ${MAX_SIBLINGS} ACLs on one resource; name fewer hosts`;
    return refuse('POLICY_VIOLATION', detail);
  }
  return plan.add([{ type: 'acl', ...acl }]);
}

/** An ACL that could never match is refused: a denial of that kind would protect nothing. */
export function checkAcl(acl: messages.Acl): Refusal | null {
  const { principal, host, resource, name, pattern } = acl;
  const wrong = checkFilter(acl) ?? checkText('principal', principal) ?? checkText('name', name);
  if (wrong !== null) return wrong;
  const invalid = (detail: string): Refusal => refuse('INVALID_REQUEST', detail);
  if (pattern === 'match') return invalid('the pattern of an ACL is literal or prefixed');
  if (!/^User:./.test(principal))
    return invalid(`principal ${JSON.stringify(principal)} must be User:NAME, or User:* for all`);
  if (host !== WILDCARD && canonicalAddress(host) === undefined)
    return invalid(
      `host ${JSON.stringify(host.slice(0, 100))} must be an IP address, or * for all`,
    );
  if (resource === 'cluster' && (name !== CLUSTER_NAME || pattern !== 'literal'))
    return invalid(`an ACL on the cluster has the literal name ${CLUSTER_NAME}`);
  return null;
}

/** As in Kafka, every filter sees the ACLs from before the request. @throws ApiError */
export function deleteAcls(
  plan: ChangePlan,
  filters: readonly AclFilter[],
): messages.DeletedAcls[] {
  const { access } = plan.image;
  let searched = 0;
  let found = 0;
  return filters.map((filter) => {
    const tooMany = refuse('POLICY_VIOLATION', 'the request has too many wide filters; send fewer');
    const wrong = checkFilter(filter) ?? (searched > MAX_SEARCHED ? tooMany : null);
    if (wrong !== null) return { ...resultOf(wrong), acls: [] };
    const candidates = [...candidatesFor(access, filter)];
    const acls = candidates.filter((acl) => matches(filter, acl));
    searched += candidates.length;
    const left = acls.filter((acl) => hasAcl(plan.image.access, acl));
    // The response repeats an ACL for each filter that matches it, so that counts, too.
    const refusal =
      plan.checkCapacity(found + acls.length - plan.records.length) ??
      plan.add(left.map((acl) => ({ type: 'remove-acl', ...acl })));
    if (refusal !== null) return { ...resultOf(refusal), acls: [] };
    found += acls.length;
    return { acls };
  });
}

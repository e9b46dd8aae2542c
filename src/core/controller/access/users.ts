import {
  isScram,
  MAX_ITERATIONS,
  MIN_ITERATIONS,
  type SaltedPassword,
  SCRAM,
  SCRAM_MECHANISMS,
  verifierOf,
} from '../../../base/codec/scram.ts';
import { ANONYMOUS } from '../../../base/model/caller.ts';
import { SEPARATE_PASSWORDS_LEVEL } from '../../../base/model/features.ts';
import { type Refusal, refuse, repeatedNames } from '../../../base/model/refusal.ts';
import type * as messages from '../../../base/rpc/generated/varve/v1/access.ts';
import { metadataLevel } from '../../metadata/image.ts';
import type { MetadataRecord } from '../../metadata/metadata-records.ts';
import type { ChangePlan } from '../change-plan.ts';
import { resultOf } from './access-checks.ts';

const MAX_USERS = 50_000;

/**
 * The errors are those of Kafka's `ScramControlManager`.
 */
export function alterUsers(
  plan: ChangePlan,
  changes: readonly messages.UserChange[],
): messages.ItemResult[] {
  const repeated = repeatedNames(changes);
  return changes.map((change) => {
    const twice = refuse(
      'DUPLICATE_RESOURCE',
      `user ${shown(change.name)} stands twice in the request`,
    );
    return resultOf(
      repeated.has(change.name) ? twice : (checkChange(change) ?? alter(plan, change)),
    );
  });
}

function alter(plan: ChangePlan, change: messages.UserChange): Refusal | null {
  const { name, passwords, removedMechanisms, removeAll, exists } = change;
  const { users } = plan.image.access;
  const known = users.get(name);
  if (exists === false && known !== undefined)
    return refuse(
      'DUPLICATE_RESOURCE',
      `user ${shown(name)} exists; "varve user password" gives it another password`,
    );
  if (exists === true && known === undefined)
    return refuse('RESOURCE_NOT_FOUND', `there is no user ${shown(name)}`);
  const before = known?.verifiers ?? [];
  const missing = removedMechanisms.find(
    (gone) => !before.some(({ mechanism }) => mechanism === gone),
  );
  if (missing !== undefined)
    return refuse('RESOURCE_NOT_FOUND', `user ${shown(name)} has no password for ${missing}`);
  const replaced = mechanismsIn(change);
  const others = before.filter(({ mechanism }) => !replaced.includes(mechanism));
  const endsPassword = others.length < before.length && !known?.isSeparate;
  const kept = removeAll || endsPassword ? [] : others;
  const verifiers = kept
    .concat((passwords as readonly SaltedPassword[]).map(verifierOf))
    .sort((a, b) => (a.mechanism < b.mechanism ? -1 : 1));
  if (verifiers.length === 0) {
    if (known === undefined) return null;
    // Kafka's protocol names each mechanism, and leaves the ACLs alone.
    return plan.add([{ type: 'remove-user', name }, ...(removeAll ? revocations(plan, name) : [])]);
  }
  if (known === undefined && users.size >= MAX_USERS)
    return refuse(
      'POLICY_VIOLATION',
      `a cluster has at most ${MAX_USERS} users; use tokens for more`,
    );
  const isSeparate =
    verifiers.length > 1 &&
    kept.length > 0 &&
    (passwords.length > 0 || known?.isSeparate) &&
    metadataLevel(plan.image) >= SEPARATE_PASSWORDS_LEVEL;
  const userId = known?.userId ?? plan.position;
  return plan.add([{ type: 'user', name, userId, verifiers, ...(isSeparate && { isSeparate }) }]);
}

/** A later user of that name must not inherit the grants. The denials stay. */
function revocations({ image }: ChangePlan, name: string): MetadataRecord[] {
  const own = image.access.acls.get(`User:${name}`)?.byPattern.values() ?? [];
  return [...own]
    .flat()
    .filter(({ permission }) => permission === 'allow')
    .map((acl) => ({ type: 'remove-acl', ...acl }));
}

const mechanismsIn = ({ passwords, removedMechanisms }: messages.UserChange): string[] =>
  passwords.map(({ mechanism }) => mechanism).concat(removedMechanisms);

function checkChange(change: messages.UserChange): Refusal | null {
  const mechanisms = mechanismsIn(change);
  const unknown = mechanisms.find((mechanism) => !isScram(mechanism));
  if (unknown !== undefined)
    return refuse(
      'UNSUPPORTED_SASL_MECHANISM',
      `mechanism ${shown(unknown)} is not one of ${SCRAM_MECHANISMS.join(', ')}`,
    );
  if (new Set(mechanisms).size < mechanisms.length)
    return refuse('DUPLICATE_RESOURCE', `a mechanism stands twice for user ${shown(change.name)}`);
  const problem =
    problemOfUserName(change.name) ??
    (change.passwords as readonly SaltedPassword[])
      .map(problemOf)
      .find((each) => each !== undefined);
  return problem === undefined ? null : refuse('UNACCEPTABLE_CREDENTIAL', problem);
}

/**
 * A colon ends the name in HTTP's Basic scheme, and follows the prefix of the subjects of tokens.
 */
export function problemOfUserName(name: string): string | undefined {
  if (name === '*' || `User:${name}` === ANONYMOUS) return `the name ${name} is reserved`;
  if (/^[^:\p{C}]{1,256}$/u.test(name)) return undefined;
  return `user name ${shown(name)} must have 1 to 256 characters, and no colon or control character`;
}

function problemOf({
  mechanism,
  iterations,
  salt,
  saltedPassword,
}: SaltedPassword): string | undefined {
  if (iterations < MIN_ITERATIONS || iterations > MAX_ITERATIONS)
    return `a password needs ${MIN_ITERATIONS} to ${MAX_ITERATIONS} iterations, not ${iterations}`;
  if (salt.length < 8 || salt.length > 256)
    return `a salt needs 8 to 256 bytes, not ${salt.length}`;
  const { bytes } = SCRAM[mechanism];
  if (saltedPassword.length === bytes) return undefined;
  return `a salted password of ${mechanism} has ${bytes} bytes, not ${saltedPassword.length}`;
}

const shown = (name: string): string => JSON.stringify(name.slice(0, 300));

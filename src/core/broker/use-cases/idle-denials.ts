import { type Acl, EVERY_USER, WILDCARD } from '../../../base/model/acl.ts';
import { demandConfirmation } from '../../../base/model/confirmation.ts';
import { accessSettings, principalsIn } from '../../access/access-config.ts';
import { decidingAcl } from '../../access/decision.ts';
import { newReaders } from '../../access/new-readers.ts';
import type { Context } from '../broker-services.ts';
import { hasRecords } from './kept-records.ts';
import { onTopic } from './rights.ts';

// Asks for a confirmation where a denial would block less than its author expects.

/** The attributes of a certificate's subject in any order and spacing, or else the one name. */
const partsOf = (name: string): string[] =>
  name.split(/[,/]/).flatMap((part) => part.replace(/\s*=\s*/, '=').trim() || []);

/**
 * Why a denial misses, if nobody has its name, and one with rights differs only in its prefix,
 * case or further attributes.
 */
export function whyMisspelt(
  { metadata, accessConfig }: Context,
  principal: string,
): string | undefined {
  const { acls, users } = metadata.image.access;
  const superUsers = principalsIn(accessSettings.superUsers.key, accessConfig.superUsers);
  const hasGrant = (each: string): boolean =>
    [...(acls.get(each)?.byPattern.values() ?? [])]
      .flat()
      .some((acl) => acl.permission === 'allow');
  const name = principal.slice('User:'.length);
  if (principal === EVERY_USER || users.has(name) || hasGrant(principal)) return undefined;
  const parts = partsOf(name.toLowerCase());
  const ending = `:${name.toLowerCase().replace(/^[^=]*:/, '')}`;
  const isMeant = (other: string): boolean =>
    other.endsWith(ending) || parts.every((part) => partsOf(other).includes(part));
  const meant = [...[...acls.keys()].filter(hasGrant), ...superUsers].find((each) =>
    isMeant(each.slice('User:'.length).toLowerCase()),
  );
  return (
    meant &&
    `this denial would not block ${meant}, as names must be equal; name that user, or first grant ${name} any right if it is another one`
  );
}

/** The name of a token's user has a prefix, unlike in Kafka. @throws ApiError */
export function checkDeniedNames(
  { loginConfig: { jwksUrl, issuersFile }, metadata }: Context,
  acls: readonly Pick<Acl, 'principal'>[],
): void {
  if (jwksUrl === '' && issuersFile === '') return;
  const names = new Set(acls.map(({ principal }) => /^User:([^=:*]+)$/.exec(principal)?.[1]));
  demandConfirmation(
    [...names]
      .filter((name) => name && name !== 'ANONYMOUS' && !metadata.image.access.users.has(name))
      .map(
        (name) =>
          `no user with a password is named ${name}, so the denial blocks no token; the name of a token's user has the prefix of its issuer, by default as in oidc:${name}`,
      ),
  );
}

/** A denial of a queue's topic holds for its dead letters only while the queue exists. @throws ApiError */
export async function checkDeniedLetters(context: Context, name: string): Promise<void> {
  const { access, queues } = context.metadata.image;
  const { topics = [], deadLetters = '' } = queues.get(name) ?? {};
  const denied = topics.find((topic) =>
    newReaders({ access, name: topic }, { access, name: deadLetters }).some(
      (principal) =>
        decidingAcl(access, { principal, host: WILDCARD }, onTopic('Read', topic))?.permission ===
        'deny',
    ),
  );
  if (denied === undefined || (await hasRecords(context, deadLetters)) === false) return;
  demandConfirmation([
    `users who are denied ${denied} could then read its dead letters; first deny them ${deadLetters}, or discard those`,
  ]);
}

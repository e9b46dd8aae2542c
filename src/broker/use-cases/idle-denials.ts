import { decidingAcl } from '../../access/decision.ts';
import { newReaders } from '../../access/new-readers.ts';
import { type Acl, WILDCARD } from '../../model/acl.ts';
import { demandConfirmation } from '../../model/confirmation.ts';
import { hasRecords } from './kept-records.ts';
import { onTopic } from './rights.ts';
import type { Context } from './use-case.ts';

// Asks for a confirmation where a denial would block less than its author expects.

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
          `no user with a password is named ${name}, so the denial blocks no token; the name of a token's user has a prefix, as in oidc:${name}`,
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

import { CLUSTER_NAME, EVERY_USER, WILDCARD } from '../../base/model/acl.ts';
import { nameList } from '../../base/model/name-list.ts';
import { type AccessImage, allAcls } from '../metadata/access.ts';
import { isAllowed, type Subject } from './decision.ts';

/** The name of some records, and the ACLs that hold for it. */
export interface NamedTopic {
  readonly access: AccessImage;
  readonly name: string;
}

/**
 * The principals that may read records under their new name, and could not before. An admin does
 * not count, as it can give itself any right.
 */
export function newReaders(before: NamedTopic, after: NamedTopic): string[] {
  const acls = [...allAcls(before.access), ...allAcls(after.access)];
  const byPrincipal = Map.groupBy(acls, ({ principal }) => principal);
  const hostsOf = (principal: string): string[] =>
    (byPrincipal.get(principal) ?? []).map(({ host }) => host);
  const common = new Set([WILDCARD, ...hostsOf(EVERY_USER)]);
  const reads = ({ access, name }: NamedTopic, subject: Subject): boolean =>
    isAllowed(access, subject, { operation: 'Read', resource: 'topic', name });
  const gains = (subject: Subject): boolean =>
    reads(after, subject) &&
    !reads(before, subject) &&
    !isAllowed(after.access, subject, {
      operation: 'Alter',
      resource: 'cluster',
      name: CLUSTER_NAME,
    });
  return [...byPrincipal.keys()]
    .filter((principal) =>
      [...new Set([...common, ...hostsOf(principal)])].some((host) => gains({ principal, host })),
    )
    .sort();
}

export const lossOfProtection = (readers: readonly string[], from: string, to: string): string =>
  `${nameList(readers)} could read ${to}, and could not read ${from === to ? 'its original' : from}. First give ${to} the denials that it needs, or choose another name`;

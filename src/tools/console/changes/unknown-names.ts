import { type Acl, EVERY_USER, principalOf, WILDCARD } from '../../../base/model/acl.ts';
import { orNothing } from '../../../client/admin/briefly.ts';
import type { Admin } from '../../../client/api/admin.ts';

/**
 * Hints at the users and topics of new ACLs that may be misspelt. They are no reason to refuse: a
 * right often comes before its topic, and the cluster has no list of certificates and tokens.
 */
export async function unknownNames(admin: Admin, acls: readonly Acl[]): Promise<string[]> {
  const [users, topics] = await Promise.all([
    orNothing(admin.listUsers()),
    orNothing(admin.listTopics()),
  ]);
  const ofUser = ({ principal }: Acl): string[] =>
    principal === EVERY_USER || users?.some(({ name }) => principalOf(name) === principal) !== false
      ? []
      : [
          `No user ${JSON.stringify(principal.replace(/^User:/, ''))} has a password here. Check the name, unless it logs in by certificate or token.`,
        ];
  const ofTopic = ({ resource, name, pattern }: Acl): string[] => {
    const isPrefix = pattern === 'prefixed';
    if (resource !== 'topic' || (name === WILDCARD && !isPrefix)) return [];
    const isKnown = topics?.some((each) =>
      isPrefix ? each.name.startsWith(name) : each.name === name,
    );
    const what = `${isPrefix ? 'begins with' : 'is named'} ${JSON.stringify(name)}`;
    return isKnown === false
      ? [`No topic that you may see ${what}. Check the name, unless the topic comes later.`]
      : [];
  };
  return [...new Set([...acls.flatMap(ofUser), ...acls.flatMap(ofTopic)])];
}

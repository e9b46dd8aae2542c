import { type Acl, EVERY_USER, OPERATIONS_ON, WILDCARD } from '../../../base/model/acl.ts';
import { checkTopicName } from '../topics/topic-name.ts';

/**
 * Why an ACL will match nothing, or not what was meant. Kafka takes such ACLs, so its protocol
 * does, too.
 */
export function doubtAbout(acl: Acl): string | undefined {
  const { operation, resource } = acl;
  const known = OPERATIONS_ON[resource];
  if (operation !== 'All' && !known.includes(operation))
    return `no call needs ${operation} on a ${resource}; its operations are ${known.join(', ')}`;
  return doubtAboutUser(acl) ?? doubtAboutName(acl);
}

/** Why Varve's own API and files refuse an ACL. A grant that misses only allows too little. */
export function whyDeniesNothing(acl: Acl): string | undefined {
  const doubt = acl.permission === 'deny' ? doubtAbout(acl) : undefined;
  return doubt && `this denial would miss what it is meant for: ${doubt}`;
}

/** The name in a certificate may well have a `*`, as in `CN=*.example.com`. */
const doubtAboutUser = ({ principal }: Acl): string | undefined =>
  principal !== EVERY_USER && principal.includes(WILDCARD) && !principal.includes('=')
    ? `in ${JSON.stringify(principal)}, * stands for itself; name each user, or all with * alone`
    : undefined;

function doubtAboutName({ resource, name, pattern }: Acl): string | undefined {
  if (name === WILDCARD && pattern === 'literal') return undefined;
  const shown = JSON.stringify(pattern === 'prefixed' ? name + WILDCARD : name);
  if (name.includes(WILDCARD))
    return `in ${shown}, * stands for itself; only one at the end of a name makes a prefix`;
  if (resource !== 'topic') return undefined;
  const wrong = checkTopicName(pattern === 'prefixed' && /^\.\.?$/.test(name) ? `${name}x` : name);
  const advice = name.includes(',') ? '; name each topic by itself' : '';
  return wrong === null ? undefined : `${shown} matches no topic: ${wrong.detail}${advice}`;
}

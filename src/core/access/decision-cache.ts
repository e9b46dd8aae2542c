import type { Right } from '../../base/model/acl.ts';
import { RecentMap } from '../../base/model/recent-map.ts';
import type { AccessImage } from '../metadata/access.ts';
import { isAllowed, type Subject } from './decision.ts';

const MAX_DECISIONS = 10_000;
/** Callers choose the names, so this bounds the memory. */
const MAX_KEY = 500;

/**
 * Remembers what the ACLs allow. ACLs are immutable, and each decision holds only for the very ACLs
 * that made it.
 */
export class DecisionCache {
  #acls: AccessImage['acls'] | undefined;
  #known = new RecentMap<string, boolean>(MAX_DECISIONS);

  isAllowed(access: AccessImage, subject: Subject, right: Right): boolean {
    if (access.acls !== this.#acls) {
      this.#acls = access.acls;
      this.#known = new RecentMap(MAX_DECISIONS);
    }
    const key = keyOf(subject, right);
    if (key.length > MAX_KEY) return isAllowed(access, subject, right);
    const known = this.#known.get(key);
    if (known !== undefined) return known;
    const decided = isAllowed(access, subject, right);
    this.#known.set(key, decided);
    return decided;
  }
}

/** Names may hold any character, so lengths tell where one ends. */
const keyOf = ({ principal, host }: Subject, { operation, resource, name }: Right): string =>
  `${operation} ${resource} ${principal.length} ${host.length} ${principal}${host}${name}`;

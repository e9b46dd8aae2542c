import { type Operation, type Resource, WILDCARD } from '../../base/model/acl.ts';
import { type AccessImage, allAcls, patternKey } from '../metadata/access.ts';
import { allows } from './decision.ts';

/** Finds the principals to whom an ACL allows one operation. It ignores denials and hosts. */
export class AclIndex {
  /** By `patternKey`. */
  readonly #allowed = new Map<string, Set<string>>();

  constructor(access: AccessImage, operation: Operation) {
    for (const acl of allAcls(access)) {
      if (!allows(acl, operation)) continue;
      const key = patternKey(acl.resource, acl.pattern, acl.name);
      this.#allowed.set(key, (this.#allowed.get(key) ?? new Set<string>()).add(acl.principal));
    }
  }

  /** One set for each pattern that matches the name. */
  on(resource: Resource, name: string): Set<string>[] {
    const keys = [
      ...[name, WILDCARD].map((literal) => patternKey(resource, 'literal', literal)),
      ...Array.from(name, (_, at) => patternKey(resource, 'prefixed', name.slice(0, at + 1))),
    ];
    return keys.flatMap((key) => this.#allowed.get(key) ?? []);
  }
}

import { EVERY_USER, WILDCARD } from '../../../base/model/acl.ts';
import { AclIndex } from '../../../core/access/acl-index.ts';
import { decidingAcl, isAllowed } from '../../../core/access/decision.ts';
import type { AccessImage } from '../../../core/metadata/access.ts';
import type { QueueImage } from '../../../core/metadata/queues.ts';

/** Up to this many principals, checking each is cheaper than indexing the ACLs. */
const FEW = 4;

/** Who may work on queues under some ACLs. */
export class Readers {
  readonly #access: AccessImage;
  readonly #superUsers: ReadonlySet<string>;
  readonly #hosts = new Map<string, string[]>();
  #index: AclIndex | undefined;

  constructor(access: AccessImage, superUsers: ReadonlySet<string>) {
    this.#access = access;
    this.#superUsers = superUsers;
  }

  /** Whether one of the principals is a reader. `User:*` stands for all. */
  include(principals: ReadonlySet<string>, { name, holds }: QueueImage, topic: string): boolean {
    const isAll = principals.has(EVERY_USER);
    for (const principal of isAll || principals.size > FEW
      ? this.#candidates(name, topic)
      : principals) {
      if (!isAll && !principals.has(principal)) continue;
      const isDeleted = holds?.deletedReaders.includes(principal.slice('User:'.length));
      if (!isDeleted && this.mayRead(principal, name, topic)) return true;
    }
    return false;
  }

  /** From any one host. */
  mayRead(principal: string, queue: string, topic?: string): boolean {
    if (this.#superUsers.has(principal)) return false;
    return [...this.#hostsOf(principal), ...this.#hostsOf(EVERY_USER)].some((host) => {
      const may = (resource: 'group' | 'topic', name: string): boolean =>
        isAllowed(this.#access, { principal, host }, { operation: 'Read', resource, name });
      return may('group', queue) && (topic === undefined || may('topic', topic));
    });
  }

  /** Yields a superset of the readers, to avoid checking each principal for each queue. */
  *#candidates(queue: string, topic: string): Iterable<string> {
    const sizeOf = (sets: readonly Set<string>[]): number =>
      sets.reduce(
        (sum, set) => sum + (set.has(EVERY_USER) ? Number.POSITIVE_INFINITY : set.size),
        0,
      );
    const [ofQueue, ofTopic] = [this.#allowedOn('group', queue), this.#allowedOn('topic', topic)];
    const fewest = sizeOf(ofQueue) < sizeOf(ofTopic) ? ofQueue : ofTopic;
    if (Number.isFinite(sizeOf(fewest))) for (const set of fewest) yield* set;
    else yield* this.#access.acls.keys();
  }

  #allowedOn(resource: 'group' | 'topic', name: string): Set<string>[] {
    const everybody = { principal: EVERY_USER, host: WILDCARD };
    if (
      decidingAcl(this.#access, everybody, { operation: 'Read', resource, name })?.permission ===
      'deny'
    )
      return [];
    this.#index ??= new AclIndex(this.#access, 'Read');
    return this.#index.on(resource, name);
  }

  #hostsOf(principal: string): string[] {
    if (!this.#hosts.has(principal)) {
      const acls = [...(this.#access.acls.get(principal)?.byPattern.values() ?? [])].flat();
      this.#hosts.set(principal, [...new Set(acls.map(({ host }) => host))]);
    }
    return this.#hosts.get(principal)!;
  }
}

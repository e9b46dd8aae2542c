import type { Subject } from '../../access/decision.ts';
import type { ModernGroup } from '../../group/modern-group.ts';
import type { AccessControl } from '../access/access-control.ts';
import { onTopic } from '../use-cases/rights.ts';

interface Viewer extends Subject {
  readonly expression: string;
}

/**
 * Who the members are that subscribe by a regular expression. It resolves only to topics that all
 * of them may describe. Kafka's records have no place for a principal, so a new coordinator learns
 * it from the next heartbeat.
 */
export class PatternViewers {
  readonly #access: Pick<AccessControl, 'mode' | 'shows'>;
  /** By group id, then by member id. */
  readonly #viewers = new Map<string, Map<string, Viewer>>();

  constructor(access: Pick<AccessControl, 'mode' | 'shows'>) {
    this.#access = access;
  }

  get(groupId: string, memberId: string): Viewer | undefined {
    return this.#viewers.get(groupId)?.get(memberId);
  }

  /** Returns whether that is news. */
  set(groupId: string, memberId: string, viewer: Viewer | undefined): boolean {
    const known = this.get(groupId, memberId);
    if (keyOf(known) === keyOf(viewer) && known?.expression === viewer?.expression) return false;
    const members = this.#viewers.get(groupId) ?? new Map<string, Viewer>();
    if (viewer === undefined) members.delete(memberId);
    else members.set(memberId, viewer);
    if (members.size === 0) this.#viewers.delete(groupId);
    else this.#viewers.set(groupId, members);
    return true;
  }

  /** The subset of the matching topics that an expression of the group stands for. */
  visible(
    groupId: string,
    group: ModernGroup | undefined,
    expression: string,
    matching: readonly string[],
  ): readonly string[] {
    if (this.#access.mode !== 'enforce') return matching;
    const members = this.#viewers.get(groupId) ?? new Map<string, Viewer>();
    const viewers = new Map<string, Viewer>();
    for (const viewer of members.values())
      if (viewer.expression === expression) viewers.set(keyOf(viewer), viewer);
    // While the rights of a member are not known, the expression gains no topic.
    const isAnyUnknown = [...(group?.members.values() ?? [])].some(
      ({ memberId, subscribedTopicRegex }) =>
        subscribedTopicRegex === expression && !members.has(memberId),
    );
    const before = isAnyUnknown ? new Set(group!.expressions.get(expression)?.topics) : undefined;
    const all = [...viewers.values()];
    return matching.filter(
      (topic) =>
        (before?.has(topic) ?? true) &&
        all.every((viewer) => this.#access.shows(viewer, onTopic('Describe', topic))),
    );
  }
}

const keyOf = (subject: Subject | undefined): string => `${subject?.host} ${subject?.principal}`;

import { assert } from '../../base/model/assert.ts';
import { type ModernGroup, replayModern } from './modern-group.ts';
import type { ModernRecord } from './modern-records.ts';
import { type GroupTopics, hashOfTopics, resolve } from './subscription-topics.ts';

/** Collects the records of a decision, and applies them so that later steps see their effect. */
export class GroupChange {
  readonly records: ModernRecord[] = [];
  #group: ModernGroup;

  constructor(group: ModernGroup) {
    this.#group = group;
  }

  get group(): ModernGroup {
    return this.#group;
  }

  add(record: ModernRecord): void {
    const next = replayModern(this.#group, record);
    assert(next !== undefined, 'a change keeps the group');
    this.#group = next;
    this.records.push(record);
  }
}

/** Removes a member. Its partitions are free at once. */
export function removeMember(change: GroupChange, memberId: string): void {
  const { groupId } = change.group;
  change.add({ type: 'member-assignment', groupId, memberId, value: null });
  change.add({ type: 'member-target', groupId, memberId, value: null });
  change.add({ type: 'modern-member', groupId, memberId, value: null });
}

/** Begins a new epoch, for which the next heartbeat of any member computes new targets. */
export function raiseEpoch(change: GroupChange, topics: GroupTopics): void {
  resolveExpressions(change, topics);
  const { groupId, epoch } = change.group;
  const metadataHash = hashOfTopics(change.group, topics);
  const value = { epoch: epoch + 1, metadataHash, changedMs: topics.timestamp };
  change.add({ type: 'modern-group', groupId, value });
}

/** Stores what the expressions match now, as Kafka does, and drops the unused ones. */
function resolveExpressions(change: GroupChange, topics: GroupTopics): void {
  const { groupId, subscriptions, expressions } = change.group;
  const used = new Set([...subscriptions.values()].map(({ expression }) => expression));
  for (const expression of [...used].sort()) {
    if (expression === null) continue;
    const matching = resolve(expression, topics);
    if (isSameList(expressions.get(expression)?.topics, matching)) continue;
    const { version, timestamp } = topics;
    const value = { topics: matching, version, timestamp };
    change.add({ type: 'subscription-expression', groupId, expression, value });
  }
  for (const expression of [...expressions.keys()].sort()) {
    if (used.has(expression)) continue;
    change.add({ type: 'subscription-expression', groupId, expression, value: null });
  }
}

export const isSameList = (
  a: readonly string[] | undefined,
  b: readonly string[] | undefined,
): boolean =>
  a === b || (a?.length === b?.length && (a?.every((each, at) => each === b?.[at]) ?? false));

import { counted } from './quantities.ts';

/** The fields of a `ClusterEvent` or a `GroupEvent` that say what has happened. */
export interface Told {
  readonly kind: string;
  readonly subject: string;
  readonly count: number;
  readonly changes: readonly Change[];
  readonly timeMs: number;
  readonly reason: string;
}

interface Change {
  readonly name: string;
  readonly before?: string | undefined;
  readonly after?: string | undefined;
}

/** `orders-0: 3 -> 1`, `retention.ms: unset -> 7` */
export function changeText(kind: string, { name, before, after }: Change): string {
  if (kind === 'queue-reset') return `${name}: ${after}`;
  const absent = /^(leaders|offsets)/.test(kind) ? 'none' : 'unset';
  return `${name}: ${before ?? absent} -> ${after ?? absent}`;
}

/** What has happened, in a few words. */
export function headlineOf({ kind, subject, count }: Told): string {
  const [noun = '', what] = kind.split('-');
  if (what === 'settings') {
    const several = count === 1 ? 'all brokers' : counted(count, `more ${noun}`);
    return `settings of ${subject === '' ? several : `${noun} ${subject}`} changed`;
  }
  if (noun === 'member') return `member ${subject} ${what}`;
  if (noun === 'rebalance') return `a rebalance ${what}`;
  if (noun === 'offsets')
    return `${counted(count, 'offset')} ${count === 1 ? 'was' : 'were'} ${what}`;
  if (kind === 'group-deleted') return 'the group was deleted';
  if (kind === 'queue-reset') return `queue ${subject} was reset`;
  if (kind === 'partitions-added')
    return `${subject === '' ? counted(count, 'more topic') : `topic ${subject}`} got more partitions`;
  if (kind === 'leaders-moved') return `${counted(count, 'partition')} got a new leader`;
  if (kind === 'leaders-lost') return `${counted(count, 'partition')} lost the leader`;
  if (kind === 'replicas-moving') return `${counted(count, 'partition')} began to move`;
  if (kind === 'vote-passing') return `the vote of node ${subject} passes on`;
  if (kind === 'vote-settled') return `the vote of node ${subject} is settled`;
  if (kind === 'broker-unfenced') return `broker ${subject} came into service`;
  if (kind === 'broker-recovered') return `broker ${subject} is no longer degraded`;
  // A newer broker may know more kinds.
  return noun === 'broker' ? `broker ${subject} was ${what}` : `${kind} ${subject}`;
}

/** The changes that an event names, and the number of the others. */
export function changesText({ kind, count, changes }: Told): string {
  const more = changes.length > 0 && count > changes.length ? count - changes.length : 0;
  const named = changes.map((each) => changeText(kind, each)).join(', ');
  return more === 0 ? named : `${named} and ${more.toLocaleString('en')} more`;
}

/** An event on one line. */
export function eventText(event: Told): string {
  const changes = event.changes.length === 0 ? '' : ` (${changesText(event)})`;
  return `${new Date(event.timeMs).toISOString()}  ${headlineOf(event)}${changes}; reason: ${event.reason}`;
}

import { counted } from './quantities.ts';

/** The fields of a `ClusterEvent` that say what has happened. */
interface Told {
  readonly kind: string;
  readonly subject: string;
  readonly count: number;
  readonly changes: readonly Change[];
}

interface Change {
  readonly name: string;
  readonly before?: string | undefined;
  readonly after?: string | undefined;
}

/** `orders-0: 3 -> 1`, `retention.ms: unset -> 7` */
export function changeText(kind: string, { name, before, after }: Change): string {
  const absent = kind.startsWith('leaders') ? 'none' : 'unset';
  return `${name}: ${before ?? absent} -> ${after ?? absent}`;
}

/** What has happened, in a few words. */
export function headlineOf({ kind, subject, count }: Told): string {
  const [noun = '', what] = kind.split('-');
  if (what === 'settings') {
    const several = count === 1 ? 'all brokers' : counted(count, `more ${noun}`);
    return `settings of ${subject === '' ? several : `${noun} ${subject}`} changed`;
  }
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

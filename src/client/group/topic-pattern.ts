import { argumentError } from '../errors.ts';

/** An escape, a class of characters, or an anchor. */
const PART = /\\.|\[(?:\\.|[^\]\\])*\]|([$^])/gsu;

const isAnchored = ({ source }: RegExp): boolean =>
  [...source.matchAll(PART)].some(([, anchor]) => anchor !== undefined);

/**
 * With `^` or `$` an expression matches as in JavaScript. Without them it has to match the whole
 * name, as in Kafka.
 */
const wholeSource = (topics: RegExp): string =>
  isAnchored(topics) ? `.*(?:${topics.source}).*` : topics.source;

/** The expression for the coordinator, which matches whole names with RE2. */
export function brokerPattern(topics: RegExp): string {
  // The other flags change nothing for names of topics.
  const refused = topics.flags.replace(/[dgimsu]/g, '');
  if (refused !== '') {
    throw argumentError(`option \`topics\` cannot have the flag '${refused}'; leave it out`);
  }
  return `${topics.ignoreCase ? '(?i)' : ''}${wholeSource(topics)}`;
}

/** Whether the group reads a topic. */
export function matcherOf(topics: RegExp): (name: string) => boolean {
  const whole = new RegExp(`^(?:${wholeSource(topics)})$`, topics.flags.replace('g', ''));
  return (name) => whole.test(name);
}

/** Whether JavaScript may match names that the group does not read. */
export const mayMatchMore = (topics: RegExp): boolean => !isAnchored(topics);

/** The names that JavaScript matches and the group does not read. */
export function missedBy(topics: RegExp, names: readonly string[]): string[] {
  const isRead = matcherOf(topics);
  return names.filter((name) => name.search(topics) >= 0 && !isRead(name));
}

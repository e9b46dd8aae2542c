import { argumentError } from '../errors.ts';

/** An escape, a class of characters, or an anchor. */
const PART = /\\.|\[(?:\\.|[^\]\\])*\]|([$^])/gsu;

const isAnchored = ({ source }: RegExp): boolean =>
  [...source.matchAll(PART)].some(([, anchor]) => anchor !== undefined);

/** Such as `.*` or `.*-eu.*`: it matches a part of a name only if it matches the whole name. */
const OPEN_ENDED = /^\.[*+]([^|]*[^|\\]\.[*+])?$/;

/** An expression that matches a whole name wherever `topics` matches in JavaScript. */
const wholeSource = ({ source }: RegExp): string => `.*(?:${source}).*`;

/** The expression for the coordinator, which matches whole names with RE2. */
export function brokerPattern(topics: RegExp): string {
  // The other flags change nothing for names of topics.
  const refused = topics.flags.replace(/[dgimsu]/g, '');
  if (refused !== '') {
    throw argumentError(`option \`topics\` cannot have the flag '${refused}'; leave it out`);
  }
  if (!isAnchored(topics) && !OPEN_ENDED.test(topics.source))
    throw argumentError(
      `option \`topics\` is ${topics}, which in JavaScript matches any part of a name, and in Kafka only a whole one; say which with ^ and $, as in /^(?:${topics.source})$/`,
    );
  return `${topics.ignoreCase ? '(?i)' : ''}${wholeSource(topics)}`;
}

/** Whether the group reads a topic. */
export const matcherOf =
  (topics: RegExp): ((name: string) => boolean) =>
  (name) =>
    name.search(topics) >= 0;

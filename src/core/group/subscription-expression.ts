import { ExpressionError, linearExpression } from '../../base/codec/linear-expression.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { hasReservedPrefix } from '../metadata/image.ts';

/** The names in a list that an expression matched. */
interface Match {
  readonly names: readonly string[];
  readonly topics: readonly string[];
}

/** The difference between two sorted lists. */
interface Difference {
  readonly before: readonly string[];
  readonly after: readonly string[];
  readonly added: readonly string[];
  readonly removed: ReadonlySet<string>;
}

/** The most expressions whose last match is cached. */
const MAX_MATCHES = 1000;
const matches = new Map<string, Match>();
let lastDifference: Difference | undefined;

/**
 * The names that a regular expression matches as a whole, sorted. It tests only names that are new
 * since the last call: a new topic must not cost every group a scan of all topics. An internal
 * topic matches only an expression that contains two underscores.
 *
 * @param names sorted
 * @throws ApiError INVALID_REGULAR_EXPRESSION
 */
export function matchingTopics(expression: string, names: readonly string[]): readonly string[] {
  const known = matches.get(expression);
  if (known?.names === names) return known.topics;
  const topics = known === undefined ? filter(expression, names) : update(expression, known, names);
  matches.delete(expression);
  matches.set(expression, { names, topics });
  if (matches.size > MAX_MATCHES) matches.delete(matches.keys().next().value!);
  return topics;
}

function filter(expression: string, names: readonly string[]): readonly string[] {
  try {
    const matching = names.filter(linearExpression(expression));
    // A subscription to `.*` does not mean the broker's internal topics.
    return expression.includes('__')
      ? matching
      : matching.filter((name) => !hasReservedPrefix(name));
  } catch (cause) {
    if (!(cause instanceof ExpressionError)) throw cause;
    throw new ApiError(
      Errors.INVALID_REGULAR_EXPRESSION,
      `the regular expression ${JSON.stringify(expression.slice(0, 100))} is not valid: ${cause.message}`,
      { cause },
    );
  }
}

function update(expression: string, known: Match, names: readonly string[]): readonly string[] {
  const { added, removed } = difference(known.names, names);
  const fresh = added.length === 0 ? [] : filter(expression, added);
  const isSame = fresh.length === 0 && !known.topics.some((topic) => removed.has(topic));
  if (isSame) return known.topics;
  return [...known.topics.filter((topic) => !removed.has(topic)), ...fresh].sort();
}

/** All expressions ask for the same difference, one after the other. */
function difference(before: readonly string[], after: readonly string[]): Difference {
  if (lastDifference?.before === before && lastDifference.after === after) return lastDifference;
  const removed = new Set(before);
  const added = after.filter((name) => !removed.delete(name));
  lastDifference = { before, after, added, removed };
  return lastDifference;
}

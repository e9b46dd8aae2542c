/** The smallest number that is more than half of `count` voters. */
export const majorityOf = (count: number): number => Math.floor(count / 2) + 1;

/**
 * The highest index that a majority has reached. `indexes` holds one index per voter; without
 * voters the result is 0.
 */
export function majorityIndex(indexes: readonly number[]): number {
  const descending = indexes.toSorted((a, b) => b - a);
  return descending[majorityOf(indexes.length) - 1] ?? 0;
}

/**
 * The result of an election so far. `votes` has one place per voter, `undefined` until that voter
 * answers.
 */
export function electionResult(votes: readonly (boolean | undefined)[]): 'won' | 'lost' | 'open' {
  const needed = majorityOf(votes.length);
  if (votes.filter((vote) => vote === true).length >= needed) return 'won';
  return votes.filter((vote) => vote !== false).length >= needed ? 'open' : 'lost';
}

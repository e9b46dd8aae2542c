import type { Outcome } from './rows.ts';
import { median } from './system.ts';

/**
 * Measures the systems of one scenario several times, and returns the medians of each. Every other
 * round runs backwards, so that no system always follows another.
 */
export async function inRounds<Planned>(
  planned: readonly Planned[],
  rounds: number,
  measure: (planned: readonly Planned[]) => Promise<readonly Outcome[]>,
): Promise<Outcome[]> {
  const outcomes: Outcome[] = [];
  for (let round = 0; round < rounds; round++)
    outcomes.push(...(await measure(round % 2 === 0 ? planned : planned.toReversed())));
  return [...Map.groupBy(outcomes, ({ system, mode }) => `${system} ${mode}`).values()].map(
    medians,
  );
}

/** A rate of the curve that only the fastest run has reached would flatter its system. */
export const hasEnoughRuns = (runs: number, allRuns: number): boolean => 2 * runs >= allRuns;

function medians(outcomes: readonly Outcome[]): Outcome {
  const first = outcomes[0]!;
  const all = outcomes.map(({ measurement }) => measurement);
  const byName = Map.groupBy(
    all.flatMap(({ metrics }) => metrics),
    ({ name }) => name,
  );
  const common = [...byName.values()].filter((same) => hasEnoughRuns(same.length, all.length));
  return {
    ...first,
    rounds: outcomes.length,
    load: [first.load[0], outcomes.at(-1)!.load[1]],
    measurement: {
      metrics: common.map((same) => {
        const values = same.map(({ value }) => value);
        const range = [Math.min(...values), Math.max(...values)] as const;
        return { ...same[0]!, value: median(values), ...(same.length > 1 && { range }) };
      }),
      records: all.reduce((sum, { records }) => sum + records, 0),
      seconds: all.reduce((sum, { seconds }) => sum + seconds, 0),
    },
  };
}

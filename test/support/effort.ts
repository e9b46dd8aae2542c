/**
 * `npm test` runs a part of each long series of seeds, and the large loads at a smaller size.
 * `FULL_TESTS=1`, which `npm run test:full` sets, runs them whole. So does `PROPERTY_SEED`: a
 * search for a bug needs all seeds.
 */
export const isFull: boolean =
  process.env['FULL_TESTS'] === '1' || process.env['PROPERTY_SEED'] !== undefined;

/** A number of seeds, runs or records: `full` in a full run, and otherwise `quick`. */
export const effort = (full: number, quick: number = Math.ceil(full / 5)): number =>
  isFull ? full : quick;

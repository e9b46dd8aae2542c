import * as fc from 'fast-check';

/**
 * `PROPERTY_SEED` lets property tests begin with another seed. Without it each run tries the same
 * cases.
 */
const text = process.env['PROPERTY_SEED'];

/** The first seed of tests that go through seeds of their own. */
export const firstSeed: number = text === undefined ? 1 : Number(text);

// A run with a seed that goes red is to name its check, not to find the smallest case.
fc.configureGlobal({ seed: firstSeed, endOnFailure: text !== undefined });

import { expect, test } from 'vitest';
import { effort } from '../../support/effort.ts';
import { firstSeed } from '../../support/property-seed.ts';
import { drawPlan } from './handlers-plan.ts';
import { runHandlers } from './run-handlers.ts';

const seeds = Array.from({ length: effort(200, 16) }, (_, at) => firstSeed + at);

test.each(seeds)('handlers stay busy, keep the order and repeat nothing: seed %i', async (seed) => {
  expect(await runHandlers(drawPlan(seed))).toEqual([]);
});

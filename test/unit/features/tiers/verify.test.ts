import { expect, test } from 'vitest';
import { tierWorld } from '../../../support/tier-world.ts';

test.for(['.claim', '.root', '.page', '.chunk', '.none'])(
  'an old key is needed while a %s object has it',
  async (kind) => {
    const { admin, services, fill, run } = await tierWorld();
    await fill(20);
    Object.defineProperties(services().tiers.bucket, {
      keyIds: { value: ['new', 'old'] },
      keyIdOf: { value: async (name: string) => (name.endsWith(kind) ? 'old' : 'new') },
    });
    expect(
      (await run(admin.verifyTier({ topic: 't', partition: 0 }, { quick: true }))).keys,
    ).toEqual([
      { id: 'new', isNeeded: true },
      { id: 'old', isNeeded: kind !== '.none' },
    ]);
  },
);

import { expect, test } from 'vitest';
import { Errors } from '../../../../../src/base/model/errors.ts';
import { NEWEST_LEVEL } from '../../../../../src/base/model/features.ts';
import { ConnectionWorld } from '../connection-world.ts';

const NAME = 'varve.metadata.version';
const wrong = Errors.INVALID_UPDATE_VERSION.code;

const open = async () => {
  const world = await ConnectionWorld.open();
  return (version, updates, validateOnly = false) =>
    world.ask('UpdateFeatures', version, {
      timeoutMs: 1_000,
      featureUpdates: updates.map((update) => ({
        feature: NAME,
        maxVersionLevel: NEWEST_LEVEL,
        allowDowngrade: false,
        upgradeType: 1,
        ...update,
      })),
      validateOnly,
    });
};

test('the level that the cluster has can be asked for by every version', async () => {
  const ask = await open();
  for (const version of [0, 1, 2]) {
    const results = version < 2 ? [{ feature: NAME, errorCode: 0, errorMessage: null }] : [];
    expect(await ask(version, [{}])).toMatchObject({ errorCode: 0, errorMessage: null, results });
  }
});

test('a refusal stands beside each feature, or above all in the newest version', async () => {
  const ask = await open();
  const unknown = { feature: 'metadata.version', maxVersionLevel: 25 };
  const errorMessage = expect.stringContaining(`there is ${NAME}`);
  expect(await ask(1, [{}, unknown])).toMatchObject({
    errorCode: 0,
    results: [
      { feature: NAME, errorCode: wrong, errorMessage },
      { feature: 'metadata.version', errorCode: wrong, errorMessage },
    ],
  });
  expect(await ask(2, [{}, unknown])).toMatchObject({ errorCode: wrong, errorMessage });
});

test('no level is lowered', async () => {
  const ask = await open();
  const errorMessage = expect.stringContaining('cannot go back');
  for (const update of [{ maxVersionLevel: 2 }, { upgradeType: 2 }, { upgradeType: 3 }]) {
    expect(await ask(2, [update], true)).toMatchObject({ errorCode: wrong, errorMessage });
  }
  expect(await ask(0, [{ allowDowngrade: true }])).toMatchObject({
    results: [{ errorCode: wrong }],
  });
});

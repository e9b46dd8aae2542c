import { expect, test } from 'vitest';
import { NEWEST_LEVEL } from '../../../../../src/base/model/features.ts';
import { varveAtBroker } from '../../at-broker.ts';

const { run } = await varveAtBroker();

test('a new cluster is up to date', async () => {
  const { code, stdout } = await run(['cluster', 'upgrade']);
  expect({ code, stdout }).toEqual({
    code: 0,
    stdout: `the cluster is up to date: metadata version ${NEWEST_LEVEL}\n`,
  });
  const checked = await run(['cluster', 'upgrade', '--dry-run', '--json']);
  expect(JSON.parse(checked.stdout)).toEqual({
    previousVersion: NEWEST_LEVEL,
    metadataVersion: NEWEST_LEVEL,
  });
});

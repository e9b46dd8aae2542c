import { expect, test } from 'vitest';
import { memoryEnv } from '../../../../src/base/env/memory-env.ts';
import { aclsOf } from '../../../../src/base/model/grants.ts';
import { noMetrics } from '../../../../src/base/telemetry/no-metrics.ts';
import { replayAccess } from '../../../../src/core/metadata/access.ts';
import { emptyImage } from '../../../../src/core/metadata/image.ts';
import { NodeAccess } from '../../../../src/server/security/node-access.ts';
import { recordingLogger } from '../../../support/recording-logger.ts';
import { tokenIssuer } from '../../../support/token-issuer.ts';

function open(settings) {
  const lines = [];
  const deps = { env: memoryEnv(), logger: recordingLogger(lines), metrics: noMetrics };
  return { lines, access: new NodeAccess(new Map(Object.entries(settings)), deps) };
}

const enforce = { 'access.mode': 'enforce' };

test.for([
  [{}, { producer: 't' }, undefined],
  [enforce, { operation: 'Describe', cluster: true }, 'nobody may manage'],
  [
    { ...tokenIssuer().settings('file:///keys'), 'sasl.oauthbearer.principal.prefix': '' },
    { admin: true },
    'has no colon',
  ],
  [enforce, { admin: true }, undefined],
  [{ ...enforce, 'super.users': 'User:root' }, { producer: 't' }, undefined],
])('a node with %j and the grant %j warns: %s', ([settings, grant, warning]) => {
  const { access, lines } = open(settings);
  const acls = aclsOf({ user: 'ann', ...grant }).map((acl) => ({ type: 'acl', ...acl }));
  access.warnOfSlips({ ...emptyImage, access: acls.reduce(replayAccess, emptyImage.access) });
  const expected = warning === undefined ? [] : [expect.stringContaining(warning)];
  expect(lines.map(({ message }) => message)).toEqual(expected);
});

test('a node does not start without the file of its token keys', async () => {
  const { access } = open({
    'sasl.oauthbearer.jwks.endpoint.url': 'file:///nope.json',
    'sasl.oauthbearer.expected.issuer': 'https://login.test',
    'sasl.oauthbearer.expected.audience': 'varve',
  });
  await expect(access.open(undefined)).rejects.toThrow(/jwks.endpoint.url.*nope.json/);
});

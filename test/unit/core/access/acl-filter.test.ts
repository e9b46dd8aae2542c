import { expect, test } from 'vitest';
import { aclsOf } from '../../../../src/base/model/grants.ts';
import { pageOf } from '../../../../src/core/access/acl-filter.ts';
import { noAccess, replayAccess } from '../../../../src/core/metadata/access.ts';

const acls = Array.from({ length: 3_000 }, (_, n) =>
  aclsOf({ user: n % 2 === 0 ? 'ann' : `u${n % 50}`, consumer: `t${n}` }),
).flat();
const all = acls.reduce((image, acl) => replayAccess(image, { type: 'acl', ...acl }), noAccess);
const textOf = ({ principal, operation, name }) => `${principal} ${operation} ${name}`;

test.for([{}, { principal: 'User:ann' }])(
  'the pages of %j have each lasting ACL once, although the place of each token is deleted',
  (filter) => {
    const lasting = new Set(
      acls.filter((acl) => (filter.principal ?? acl.principal) === acl.principal),
    );
    const listed = [];
    let [access, pageToken] = [all, undefined];
    do {
      const page = pageOf(access, filter, pageToken);
      expect(page.acls.length).toBeLessThanOrEqual(1_000);
      listed.push(...page.acls);
      pageToken = page.nextPageToken;
      for (const acl of lasting)
        if (pageToken?.endsWith(acl.name)) {
          access = replayAccess(access, { type: 'remove-acl', ...acl });
          lasting.delete(acl);
        }
    } while (pageToken !== undefined);
    expect(access).not.toBe(all);
    expect(listed.map(textOf).sort()).toEqual([...lasting].map(textOf).sort());
  },
);

test('a page ends also if the filter selects nothing', () => {
  const filter = { resource: 'topic', pattern: 'literal', name: 'none' };
  expect(pageOf(all, filter)).toEqual({ acls: [], nextPageToken: expect.any(String) });
});

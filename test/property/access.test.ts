import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { aclText, OPERATIONS } from '../../src/base/model/acl.ts';
import { candidatesFor, matches } from '../../src/core/access/acl-filter.ts';
import { isAllowed, isAllowedOnAny } from '../../src/core/access/decision.ts';
import { accessRecords, allAcls, noAccess, replayAccess } from '../../src/core/metadata/access.ts';
import {
  decodeMetadataRecord,
  encodeMetadataRecord,
} from '../../src/core/metadata/metadata-record-codec.ts';
import { effort } from '../support/effort.ts';
import '../support/property-seed.ts';

const names = ['a', 'ab', 'abc', 'b', '*'];
const operations = OPERATIONS.filter(
  (each) => !['Create', 'ClusterAction', 'IdempotentWrite'].includes(each),
);
const fields = {
  principal: fc.constantFrom('User:ann', 'User:ann', 'User:bob', 'User:*'),
  host: fc.constantFrom('*', '*', '10.0.0.1', '::ffff:10.0.0.1', '10.0.0.2'),
  permission: fc.constantFrom('allow', 'allow', 'deny'),
  operation: fc.constantFrom(...operations),
  resource: fc.constantFrom('topic', 'group'),
  name: fc.constantFrom(...names),
  pattern: fc.constantFrom('literal', 'prefixed'),
};
/** An ACL is added, or one of those that there are is removed. */
const steps = fc.array(fc.oneof(fc.record(fields), fc.record(fields), fc.nat()), {
  maxLength: 40,
  size: 'max',
});
const runs = { numRuns: effort(500, 150) };

/**
 * The image after the steps, by way of a snapshot half of the time, and the same ACLs as a list.
 */
function build(all, isRestored) {
  const model = new Map();
  let image = noAccess;
  for (const step of all) {
    const acl = typeof step === 'number' ? [...model.values()][step % model.size] : step;
    if (acl === undefined) continue;
    const record = { type: acl === step ? 'acl' : 'remove-acl', ...acl };
    image = replayAccess(image, decodeMetadataRecord(encodeMetadataRecord(record)));
    if (acl === step) model.set(aclText(acl), acl);
    else model.delete(aclText(acl));
  }
  return {
    image: isRestored ? [...accessRecords(image)].reduce(replayAccess, noAccess) : image,
    acls: [...model.values()],
  };
}

const appliesTo = (acl, name) =>
  acl.pattern === 'prefixed' ? name.startsWith(acl.name) : ['*', name].includes(acl.name);

/** The rules of Kafka's StandardAuthorizer, one ACL after the other. */
function modelAllows(acls, { operation, resource, name }) {
  const implying =
    { Describe: ['Read', 'Write', 'Delete', 'Alter'], DescribeConfigs: ['AlterConfigs'] }[
      operation
    ] ?? [];
  const own = acls.filter(
    (acl) =>
      acl.principal !== 'User:bob' &&
      acl.host !== '10.0.0.2' &&
      acl.resource === resource &&
      appliesTo(acl, name),
  );
  const has = (permission, wanted) =>
    own.some((acl) => acl.permission === permission && wanted.includes(acl.operation));
  return !has('deny', ['All', operation]) && has('allow', ['All', operation, ...implying]);
}

const ann = { principal: 'User:ann', host: '10.0.0.1' };

test('the index decides as a walk through all ACLs does', async () => {
  const seen = new Set();
  await fc.assert(
    fc.property(steps, fc.boolean(), (all, isRestored) => {
      const { image, acls } = build(all, isRestored);
      expect(image.aclCount).toBe(acls.length);
      for (const operation of operations.slice(1)) {
        const asked = [...names, 'ax', 'abx', 'abcx', 'bx', '*x', 'x'].map((name) => ({
          operation,
          resource: 'topic',
          name,
        }));
        const allowed = asked.map((right) => modelAllows(acls, right));
        expect(asked.map((right) => isAllowed(image, ann, right))).toEqual(allowed);
        if (isAllowedOnAny(image, ann, operation, 'topic') !== allowed.includes(true))
          throw new Error(`${operation} on any topic`);
        seen.add(allowed[0]);
      }
    }),
    runs,
  );
  expect(seen.size).toBe(2);
});

test('a filter finds through the index what it would find among all ACLs', async () => {
  const filter = fc.record(
    { ...fields, pattern: fc.constantFrom('literal', 'prefixed', 'match') },
    { requiredKeys: [] },
  );
  await fc.assert(
    fc.property(steps, filter, (all, { pattern, name, ...rest }) => {
      const { image, acls } = build(all, false);
      const wanted = acls.filter(
        (acl) =>
          Object.entries(rest).every(([field, value]) => acl[field] === value) &&
          (pattern === 'match'
            ? appliesTo(acl, name ?? acl.name)
            : (pattern ?? acl.pattern) === acl.pattern && (name ?? acl.name) === acl.name),
      );
      const given = { ...rest, pattern, name };
      const texts = (some) => some.map(aclText).sort();
      expect(texts([...candidatesFor(image, given)].filter((acl) => matches(given, acl)))).toEqual(
        texts(wanted),
      );
      expect(texts([...allAcls(image)])).toEqual(texts(acls));
    }),
    runs,
  );
});

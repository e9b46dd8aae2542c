import { SCRAM_MECHANISMS, type ScramMechanism } from '../../../base/codec/scram.ts';
import { type Refusal, refuse, repeatedNames } from '../../../base/model/refusal.ts';
import { type Api, api } from '../api.ts';
import { array, int8, int16, int32, string } from '../fields.ts';
import { errorFields, orRefusal } from '../kafka-errors.ts';

const request = { users: array('0+', { name: string('0+') }, { nullable: '0+' }) };

const response = {
  throttleTimeMs: int32('0+'),
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+' }),
  results: array('0+', {
    user: string('0+'),
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+' }),
    credentialInfos: array('0+', { mechanism: int8('0+'), iterations: int32('0+') }),
  }),
};

const refused = (user: string, why: Refusal) => ({
  user,
  ...errorFields(why),
  credentialInfos: [],
});

/** Tells how the passwords of users are hashed. No name means all users (KIP-554). */
export const describeUserScramCredentials: Api = api(
  {
    key: 50,
    name: 'DescribeUserScramCredentials',
    versions: '0',
    flexible: '0+',
    request,
    response,
  },
  async ({ users }, { broker }) => {
    const asked = users ?? [];
    const names = [...new Set(asked.map(({ name }) => name))];
    const found = orRefusal(() => broker.listUsers());
    if ('error' in found) {
      const results = names.map((user) => refused(user, found));
      return { throttleTimeMs: 0, ...errorFields(found), results };
    }
    const known = new Map(found.users.map(({ name, passwords }) => [name, passwords]));
    const repeated = repeatedNames(asked);
    const results = (names.length > 0 ? names : [...known.keys()]).map((user) => {
      if (repeated.has(user))
        return refused(user, refuse('DUPLICATE_RESOURCE', 'the user stands twice in the request'));
      const credentialInfos = known.get(user)?.map(({ mechanism, iterations }) => ({
        mechanism: SCRAM_MECHANISMS.indexOf(mechanism as ScramMechanism) + 1,
        iterations,
      }));
      return credentialInfos === undefined
        ? refused(user, refuse('RESOURCE_NOT_FOUND', 'there is no such user'))
        : { user, ...errorFields(undefined), credentialInfos };
    });
    return { throttleTimeMs: 0, ...errorFields(undefined), results };
  },
);

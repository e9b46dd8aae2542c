import { SCRAM_MECHANISMS } from '../../../base/codec/scram.ts';
import { type Api, api } from '../api.ts';
import { array, bytes, int8, int16, int32, string } from '../fields.ts';
import { itemErrors } from '../kafka-errors.ts';

const request = {
  deletions: array('0+', { name: string('0+'), mechanism: int8('0+') }),
  upsertions: array('0+', {
    name: string('0+'),
    mechanism: int8('0+'),
    iterations: int32('0+'),
    salt: bytes('0+'),
    saltedPassword: bytes('0+'),
  }),
};

const response = {
  throttleTimeMs: int32('0+'),
  results: array('0+', {
    user: string('0+'),
    errorCode: int16('0+'),
    errorMessage: string('0+', { nullable: '0+' }),
  }),
};

/** Kafka's numbers begin with 1. The use case refuses any other. */
const nameOf = (mechanism: number): string => SCRAM_MECHANISMS[mechanism - 1] ?? `${mechanism}`;

/**
 * Sets and removes passwords. A user begins with its first one, and ends with its last (KIP-554).
 */
export const alterUserScramCredentials: Api = api(
  {
    key: 51,
    name: 'AlterUserScramCredentials',
    versions: '0',
    flexible: '0+',
    request,
    response,
  },
  async ({ deletions, upsertions }, { broker }) => {
    const removed = Map.groupBy(deletions, ({ name }) => name);
    const set = Map.groupBy(upsertions, ({ name }) => name);
    const changes = Array.from(new Set([...removed.keys(), ...set.keys()]), (name) => ({
      name,
      passwords: (set.get(name) ?? []).map(({ mechanism, iterations, salt, saltedPassword }) => ({
        // A view would keep the whole request in memory, with the salted password.
        mechanism: nameOf(mechanism),
        iterations,
        salt: salt.slice(),
        saltedPassword,
      })),
      removedMechanisms: (removed.get(name) ?? []).map(({ mechanism }) => nameOf(mechanism)),
      removeAll: false,
    }));
    const results = await itemErrors(
      changes,
      broker.alterUsers({ changes, force: true }, 'as by Kafka'),
    );
    return {
      throttleTimeMs: 0,
      results: results.map((result, at) => ({ ...result, user: changes[at]!.name })),
    };
  },
);

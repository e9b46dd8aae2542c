import { saltPassword } from '../../src/base/codec/scram.ts';
import { aclsOf, type Grant } from '../../src/base/model/grants.ts';
import type { Origin } from '../../src/core/login/login.ts';
import { BrokerWorld } from '../unit/core/broker/broker-world.ts';

export const HERE: Origin = { host: '127.0.0.1', listener: 'kafka', isEncrypted: false };

/** Ways to set up access control on a broker, as its node. */
export function accessOf(world: BrokerWorld) {
  const change = (name: string, more: object) =>
    world.run(
      world.useCases.alterUsers({
        changes: [{ name, passwords: [], removedMechanisms: [], removeAll: false, ...more }],
      }),
    );
  return {
    world,
    logins: world.broker.api.logins,
    setPassword: (name: string, password: string) =>
      change(name, { passwords: saltPassword(password, world.machine.env.random) }),
    deleteUser: (name: string) => change(name, { removeAll: true }),
    grant: (...grants: Grant[]) =>
      world.run(world.useCases.createAcls({ acls: grants.flatMap(aclsOf) })),
    revoke: (...grants: Grant[]) =>
      world.run(world.useCases.deleteAcls({ filters: grants.flatMap(aclsOf) })),
    setQuota: (entity: object, key: string, value?: number) =>
      world.run(
        world.useCases.alterQuotas({
          changes: [{ entity, rates: [{ key, value }] }],
          validateOnly: false,
        }),
      ),
    setMode: (mode: string) =>
      world.run(
        world.useCases.alterBrokerConfigs(
          [{ name: '', set: { 'access.mode': mode }, unset: [] }],
          false,
          true,
        ),
      ),
    /** The use cases of a user who has logged in. */
    as: (user: string, more: object = {}) =>
      world.broker.api.as({
        principal: `User:${user}`,
        host: '10.0.0.1',
        clientId: 'c',
        signal: new AbortController().signal,
        ...more,
      }),
  };
}

/** A broker that enforces rights. */
export const accessWorld = async (settings: Record<string, string> = {}) =>
  accessOf(await BrokerWorld.open({ 'access.mode': 'enforce', ...settings }));

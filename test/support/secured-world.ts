import { onTestFinished, vi } from 'vitest';
import type { Grant } from '../../src/base/model/grants.ts';
import type { Client, ClientOptions } from '../../src/client/api/client.ts';
import { ExpiredToken, LoginError } from '../../src/core/login/login.ts';
import { Tokens } from '../../src/core/login/tokens.ts';
import { anotherClient, brokerWorld, type ClusterOptions } from './client-world.ts';

export const passwordOf = (username: string) => ({
  username,
  password: `pass:wörd of ${username}`,
});

export const basic = (username: string, password = passwordOf(username).password): string =>
  `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`;

/** Brokers on virtual time that enforce rights. `root` may do everything. */
export async function securedWorld({ nodes = 1, settings }: ClusterOptions = {}) {
  const world = await brokerWorld({ nodes, settings: { 'super.users': 'User:root', ...settings } });
  const { run, env } = world;
  const root = await anotherClient(world, { auth: passwordOf('root') });
  const admin = root.admin();
  await run(admin.createUser('root', passwordOf('root').password));
  await world.pass(50);
  await run(admin.alterBrokerConfigs({ set: { 'access.mode': 'enforce' } }));
  const grant = async (user: string, ...grants: Omit<Grant, 'user'>[]): Promise<void> => {
    if (grants.length > 0) await run(admin.grant(grants.map((each) => ({ ...each, user }))));
    await world.pass(50);
  };
  const connect = (options: Partial<ClientOptions>): Promise<Client> =>
    anotherClient(world, options);
  return {
    ...world,
    root,
    admin,
    grant,
    connect,
    /** Creates a user with these rights, and logs in. */
    async user(name: string, ...grants: Omit<Grant, 'user'>[]): Promise<Client> {
      await run(admin.createUser(name, passwordOf(name).password));
      await grant(name, ...grants);
      return await connect({ auth: passwordOf(name) });
    },
    /** A token that `believeTokens` takes. */
    token(sub: string, lifeMs: number): string {
      const iat = env.clock.wallMs() / 1000;
      const claims = JSON.stringify({ sub, iat, exp: iat + lifeMs / 1000 });
      return `head.${Buffer.from(claims).toString('base64url')}.SIGNATURE`;
    },
    /**
     * Brokers take tokens without a signature, whose check runs on threads that no scheduler knows
     * of.
     */
    believeTokens(): void {
      const spy = vi.spyOn(Tokens.prototype, 'check').mockImplementation(async (_, token) => {
        if (!token.endsWith('.SIGNATURE'))
          throw new LoginError('the signature of the token is wrong');
        const { sub, exp } = JSON.parse(
          Buffer.from(token.split('.').at(-2)!, 'base64url').toString(),
        );
        if (exp * 1000 <= env.clock.wallMs()) throw new ExpiredToken('the token has expired');
        return { principal: `User:${sub}`, expiresMs: exp * 1000 };
      });
      onTestFinished(() => spy.mockRestore());
    },
  };
}

export type SecuredWorld = Awaited<ReturnType<typeof securedWorld>>;

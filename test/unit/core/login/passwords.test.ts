import { pbkdf2Sync } from 'node:crypto';
import { expect, test, vi } from 'vitest';
import { verifierOf } from '../../../../src/base/codec/scram.ts';
import { ScramExchange } from '../../../../src/core/login/scram-exchange.ts';
import { emptyImage, replay } from '../../../../src/core/metadata/image.ts';
import { accessWorld, HERE } from '../../../support/access-world.ts';
import { scramClient } from '../../../support/scram-client.ts';

const WRONG = 'the user name or the password is wrong';
const SHA_256 = 'SCRAM-SHA-256';

async function open() {
  const access = await accessWorld();
  const { world, logins } = access;
  await access.setPassword('ann', 'sécret');
  const sasl = (mechanism: string, origin = HERE) => {
    const step = logins.sasl(origin, mechanism);
    return async (message: string | Uint8Array) => {
      const { reply, login } = await world.run(step(Buffer.from(message)));
      return { reply: Buffer.from(reply).toString(), login };
    };
  };
  const logIn = (name: string, password: string, host = HERE.host) =>
    logins.withPassword({ ...HERE, host, isEncrypted: true }, name, password);
  return { ...access, sasl, logIn, hashes: vi.spyOn(world.machine.env.hashing, 'pbkdf2') };
}

test('the example of RFC 7677 passes', () => {
  const salt = Buffer.from('W22ZaJ0SNY7soEsUEjb6gQ==', 'base64');
  const saltedPassword = pbkdf2Sync('pencil', salt, 4096, 32, 'sha256');
  const verifiers = [verifierOf({ mechanism: SHA_256, iterations: 4096, salt, saltedPassword })];
  const image = replay(emptyImage, { type: 'user', name: 'user', userId: 1, verifiers }, 1);
  const exchange = new ScramExchange(
    image,
    SHA_256,
    'n,,n=user,r=rOprNGfwEbeRWgbNEkqO',
    '%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0',
  );
  const last =
    'c=biws,r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0,p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=';
  expect(exchange.finish(image, last).serverFinal).toBe(
    'v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=',
  );
});

test.each([SHA_256, 'SCRAM-SHA-512'])(
  '%s proves both sides, for a name with , and =',
  async (mechanism) => {
    const { sasl, setPassword } = await open();
    await setPassword('a=2C,b', 'sécret');
    const [send, client] = [sasl(mechanism), scramClient(mechanism, 'a=2C,b', 'sécret')];
    const { message, expected } = client.last((await send(client.first)).reply);
    expect(await send(message)).toMatchObject({
      reply: expected,
      login: { principal: 'User:a=2C,b' },
    });
    await expect(send(message)).rejects.toThrow('this login has ended');
  },
);

test.each([
  ['', 'malformed'],
  ['n,,', 'malformed'],
  ['n,,n=,r=x', 'malformed'],
  ['n,,n=ann', 'malformed'],
  ['n,,n=ann,r=', 'malformed'],
  ['n,,r=x,n=ann', 'malformed'],
  ['n,,m=must,n=ann,r=x', 'malformed'],
  ['x,,n=ann,r=x', 'malformed'],
  [`n,,n=ann,r=${'x'.repeat(2000)}`, 'malformed'],
  ['p=tls-unique,,n=ann,r=x', 'no channel binding'],
  ['n,a=admin,n=ann,r=x', 'as another one'],
  ['n,,n=a=b,r=x', '=3D'],
  ['n,,n=ann,r=x,tokenauth=true', 'no delegation tokens'],
  [new Uint8Array([110, 44, 44, 0xff]), 'not UTF-8'],
  [new Uint8Array(70_000), 'at most 65536 bytes'],
])('first SCRAM message %# is refused', async (message, reason) => {
  await expect((await open()).sasl(SHA_256)(message)).rejects.toThrow(reason);
});

test.each([
  ['another nonce', (text) => `${text}x`, undefined, 'another nonce'],
  ['a longer nonce', (text) => text.replace('r=', 'r=x'), undefined, 'another nonce'],
  ['only the nonce of the client', (text) => text.slice(0, -36), undefined, 'another nonce'],
  ['another binding', (text) => text.replace('biws', 'eSws'), undefined, 'another channel binding'],
  ['no proof', undefined, (text) => text.replace(/,p=.*/, ''), 'malformed'],
  ['a short proof', undefined, (text) => text.slice(0, -8), WRONG],
  ['a proof with more bytes', undefined, (text) => text.replace(/=$/, 'AAAAA'), WRONG],
  ['an extension that is not signed', undefined, (text) => text.replace(',p=', ',x=y,p='), WRONG],
])('a last SCRAM message with %s is refused', async (_, before, after = (text) => text, reason) => {
  const [send, client] = [(await open()).sasl(SHA_256), scramClient(SHA_256, 'ann', 'sécret')];
  const { message } = client.last((await send(client.first)).reply, before);
  await expect(send(after(message))).rejects.toThrow(reason);
});

test('an old librdkafka, which repeats its nonce, logs in', async () => {
  const [send, client] = [
    (await open()).sasl(SHA_256),
    scramClient(SHA_256, 'ann', 'sécret', 'abc'),
  ];
  const { message } = client.last((await send(client.first)).reply, (text) =>
    text.replace('r=', 'r=abc'),
  );
  expect((await send(message)).login).toBeDefined();
});

test('a recorded exchange cannot be played again', async () => {
  const { sasl } = await open();
  const [first, second, client] = [
    sasl(SHA_256),
    sasl(SHA_256),
    scramClient(SHA_256, 'ann', 'sécret'),
  ];
  const { message } = client.last((await first(client.first)).reply);
  await first(message);
  await second(client.first);
  await expect(second(message)).rejects.toThrow('another nonce');
});

test('an unknown user looks like one with another password', async () => {
  const { sasl, world } = await open();
  const attempt = async (name: string) => {
    const [send, client] = [sasl(SHA_256), scramClient(SHA_256, name, 'guess')];
    const { reply } = await send(client.first);
    const failure = await send(client.last(reply).message).catch((error) => error.message);
    return { salt: /s=(.*),/.exec(reply)![1], shape: [reply.length, reply.slice(-6), failure] };
  };
  const [known, unknown, again] = [
    await attempt('ann'),
    await attempt('hunter2'),
    await attempt('hunter2'),
  ];
  expect(unknown.shape).toEqual(known.shape);
  expect(again.salt).toBe(unknown.salt);
  expect((await attempt('other')).salt).not.toBe(unknown.salt);
  expect(JSON.stringify(world.audited)).not.toContain('hunter2');
});

test.each([
  ['deleted', (access) => access.deleteUser('ann')],
  ['given another password', (access) => access.setPassword('ann', 'new')],
])('a user that is %s during a login does not get in', async (_, change) => {
  const access = await open();
  const [send, client] = [access.sasl(SHA_256), scramClient(SHA_256, 'ann', 'sécret')];
  const { message } = client.last((await send(client.first)).reply);
  const hashed = Promise.withResolvers();
  access.hashes.mockImplementationOnce((password, salt) =>
    hashed.promise.then(() => pbkdf2Sync(password, salt, 4096, 32, 'sha256')),
  );
  const plain = access.logIn('ann', 'sécret').catch((error) => error.message);
  await change(access);
  hashed.resolve();
  await expect(send(message)).rejects.toThrow(WRONG);
  expect(await access.world.run(plain)).toBe(WRONG);
});

test.each([
  ['', 'needs a user name'],
  ['ann\0sécret', 'needs a user name'],
  ['\0ann\0', 'needs a user name'],
  ['\0\0sécret', 'needs a user name'],
  ['\0ann\0sécret\0', 'needs a user name'],
  ['admin\0ann\0sécret', 'as another one'],
  ['\0ann\0secret', WRONG],
  ['\0Ann\0sécret', WRONG],
  ['\0ann\0sécret ', WRONG],
  ['\0ANONYMOUS\0x', WRONG],
  ['\0*\0x', WRONG],
  ['\0__proto__\0x', WRONG],
])('PLAIN %j is refused', async (message, reason) => {
  await expect((await open()).sasl('PLAIN')(message)).rejects.toThrow(reason);
});

test('a password from another machine needs TLS, and is not even hashed without', async () => {
  const { sasl, logins, hashes } = await open();
  const afar = { ...HERE, host: '10.0.0.1' };
  expect(logins.mechanisms(afar)).toEqual([SHA_256, 'SCRAM-SHA-512']);
  await expect(sasl('PLAIN', afar)('\0ann\0sécret')).rejects.toThrow('needs TLS');
  expect(hashes).not.toHaveBeenCalled();
  expect(
    (await sasl('PLAIN', { ...afar, isEncrypted: true })('ann\0ann\0sécret')).login.principal,
  ).toBe('User:ann');
});

test('a thousand clients with one password cost one hash, until the password changes', async () => {
  const { world, logIn, hashes, setPassword } = await open();
  await world.run(Promise.all(Array.from({ length: 1000 }, () => logIn('ann', 'sécret'))));
  await world.run(logIn('ann', 'sécret'));
  expect(hashes).toHaveBeenCalledTimes(1);
  await setPassword('ann', 'new');
  await expect(world.run(logIn('ann', 'sécret'))).rejects.toThrow(WRONG);
});

test('guesses are hashed one at a time, and those of one address do not keep another waiting', async () => {
  const { world, logIn, hashes } = await open();
  const order = [];
  const real = (password, salt) => pbkdf2Sync(password, salt, 4096, 32, 'sha256');
  let running = 0;
  hashes.mockImplementation(async (...args) => {
    order.push(`${args[0]}`.replace(/\d+/, '') + ++running);
    await null;
    running--;
    return `${args[0]}` === 'sécret' ? real(...args) : new Uint8Array(32);
  });
  const guesses = Array.from({ length: 400 }, (_, at) =>
    logIn('ann', `guess${at}`, '10.0.0.9').catch(({ error }) => error.name),
  );
  await world.run(logIn('ann', 'sécret'));
  const outcomes = await world.run(Promise.all(guesses));
  expect(order.slice(0, 4)).toEqual(['guess1', 'guess1', 'sécret1', 'guess1']);
  expect(outcomes.filter((name) => name === 'BROKER_OVERLOADED')).toHaveLength(143);
});

test('a login ends when its user is deleted, also if the name comes back, but not with a new password', async () => {
  const { world, logins, logIn, setPassword, deleteUser } = await open();
  const login = await world.run(logIn('ann', 'sécret'));
  const ends = [];
  logins.watch(login, (reason) => ends.push(reason.message));
  await setPassword('ann', 'new');
  expect(ends).toEqual([]);
  await deleteUser('ann');
  await setPassword('ann', 'sécret');
  expect(ends).toEqual(['user "ann" has been deleted']);
  expect(logins.whyEnded(login)).toBeDefined();
});

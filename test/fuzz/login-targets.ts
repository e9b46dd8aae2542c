import { parseSettings } from '../../src/base/config/parse-settings.ts';
import { ApiError, Errors } from '../../src/base/model/errors.ts';
import { silentLogger } from '../../src/base/telemetry/logger.ts';
import { loginSettings } from '../../src/core/login/login-config.ts';
import { Logins } from '../../src/core/login/logins.ts';
import { HERE } from '../support/access-world.ts';
import { apiNamed, framed, requestFrame } from '../support/kafka-requests.ts';
import { PASSWORD, requestOf } from '../support/kafka-rights.ts';
import { scramClient } from '../support/scram-client.ts';
import { tokenIssuer } from '../support/token-issuer.ts';
import { securedWorld } from '../unit/api/kafka/secured-world.ts';
import type { Target } from './target.ts';

// All that a client can say before it has logged in.

const secured = await securedWorld();
const { world } = secured;
await world.createTopic('hidden');
await secured.setPassword('alice', PASSWORD);
await secured.grant({ user: '*', admin: true });

const issuer = tokenIssuer();
const { env } = world.machine;
const settings = new Map(Object.entries(issuer.settings('file:///keys')));
/** It never rests, and always draws the same nonce, so that a last SCRAM message can be right. */
const logins = new Logins(parseSettings(loginSettings, settings), {
  ...env,
  logger: silentLogger,
  audit: { record() {} },
  access: world.broker.services.access,
  image: () => world.broker.image,
  files: { readFile: async () => Buffer.from(issuer.keys) },
  random: { bytes: (count) => new Uint8Array(count) },
  timers: { after: (_, fire) => queueMicrotask(fire) },
});

const refuses = (error: unknown): boolean =>
  error instanceof ApiError &&
  error.error === Errors.SASL_AUTHENTICATION_FAILED &&
  !error.message.includes(PASSWORD);

/** @param proof what a message must hold to log in */
const sasl = (
  name: string,
  mechanism: string,
  before: string[],
  sound: string[],
  proof: string,
): Target => ({
  name: `SASL ${name}`,
  weight: 1,
  corpus: sound.map((text) => Buffer.from(text)),
  async run(bytes) {
    const exchange = logins.sasl(HERE, mechanism);
    for (const text of before) await exchange(Buffer.from(text));
    const { login } = await exchange(bytes);
    if (login === undefined) return;
    if (!/^User:(oidc:)?alice$/.test(login.principal) || !Buffer.from(bytes).includes(proof))
      throw new Error(`it logs in as ${login.principal}`);
  },
  refuses,
});

const SCRAM = 'SCRAM-SHA-256';
const client = scramClient(SCRAM, 'alice', PASSWORD);
const { reply } = await logins.sasl(HERE, SCRAM)(Buffer.from(client.first));
const last = client.last(Buffer.from(reply).toString()).message;
const token = issuer.token('alice', env.clock.wallMs() + 1e12);
const plain = `\0alice\0${PASSWORD}`;

const frameOf = (api: string, version: number, given: object): Buffer =>
  requestFrame(apiNamed(api), version, 1, requestOf(api, given));
const versions = frameOf('ApiVersions', 3, { clientSoftwareName: 'a', clientSoftwareVersion: '1' });
const topics = frameOf('Metadata', 1, { topics: null });
const conversations = [
  ['PLAIN', plain],
  [SCRAM, client.first, last],
].flatMap(([mechanism, ...messages]) =>
  [0, 1].map((version) =>
    Buffer.concat([
      versions,
      frameOf('SaslHandshake', version, { mechanism }),
      ...messages
        .map((text) => Buffer.from(text))
        .map((authBytes) =>
          version === 0 ? framed(authBytes) : frameOf('SaslAuthenticate', 2, { authBytes }),
        ),
      topics,
    ]),
  ),
);

class NotLoggedIn extends Error {}

const connection: Target = {
  name: 'Kafka connection before its login',
  weight: 1,
  corpus: conversations,
  async run(bytes) {
    const kafka = secured.connect();
    await kafka.send(bytes);
    await world.pass(200);
    kafka.connection.closed();
    await world.until(() => kafka.closed > 0);
    world.audited.length = 0;
    if (world.lines.splice(0).some(({ message }) => message === 'unexpected error'))
      throw new Error('it causes an unexpected error');
    if (kafka.memory.usedBytes !== 0) throw new Error('it keeps memory');
    if (!Buffer.concat(kafka.wire.frames).includes('hidden')) throw new NotLoggedIn();
    if (!Buffer.from(bytes).includes(plain)) throw new Error('it gets in without the password');
  },
  refuses: (error) => error instanceof NotLoggedIn,
};

export const loginTargets: readonly Target[] = [
  sasl('PLAIN', 'PLAIN', [], [plain, `alice${plain}`], PASSWORD),
  sasl(
    'SCRAM, first message',
    SCRAM,
    [],
    [client.first, 'y,a=a=2Cb,n=a=2Cb,r=x,tokenauth=false'],
    '\0',
  ),
  // The last digits of base64 have bits that do not count.
  sasl('SCRAM, last message', SCRAM, [client.first], [last], last.slice(0, -2)),
  sasl(
    'OAUTHBEARER',
    'OAUTHBEARER',
    [],
    ['', 'a=alice'].map((as) => `n,${as},\x01host=h\x01auth=Bearer ${token}\x01\x01`),
    token.slice(0, -1),
  ),
  connection,
];

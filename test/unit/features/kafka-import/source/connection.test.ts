import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { nodeEnv } from '../../../../../src/base/env/node-env.ts';
import { Connection } from '../../../../../src/features/kafka-import/source/connection.ts';
import { logIn } from '../../../../../src/features/kafka-import/source/sasl.ts';

/** Asks a server that sends these bytes, one at a time. */
async function askFor(hex: string) {
  const server = createServer({ noDelay: true }, async (socket) => {
    await once(
      socket.on('error', () => {}),
      'data',
    );
    for (const byte of Buffer.from(hex.replaceAll(' ', ''), 'hex'))
      await new Promise((resolve) => socket.write(Buffer.of(byte), () => setImmediate(resolve)));
    socket.end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const connection = new Connection(
    { host: '127.0.0.1', port: server.address().port },
    { clientId: 'c' },
    nodeEnv(),
  );
  onTestFinished(() => [connection.close(), server.close()]);
  return await connection.ask('metadata', {});
}

test.each([
  ['an alert of TLS', '15030300 02', /claims 352518912 bytes.*security.protocol/],
  ['a negative size', 'ffffffff', 'claims -1 bytes'],
  ['another request', '00000004 00000009', 'belongs to another request'],
  ['a list that is not there', '0000000a 00000001 0000 7fffffff', 'cannot read'],
  ['no APIs', '0000000a 00000001 0000 00000000', 'needs Kafka 3.1'],
  ['half a response', '0000000a 00000001', 'has closed the connection'],
])('a response with %s is refused by name', async (_, hex, text) => {
  await expect(askFor(hex)).rejects.toThrow(text);
});

test.each([
  ['another nonce', () => 'r=other,s=AA==,i=4096', 'another nonce'],
  ['endless iterations', (nonce) => `r=${nonce}x,s=AA==,i=2000000000`, 'iterations'],
  ['no proof', (nonce) => `r=${nonce}x,s=AA==,i=4096`, 'has not proved'],
])('a SCRAM server with %s is refused', async (_, challengeOf, text) => {
  const ask = async (_name, { authBytes = '' }) => {
    const [, nonce] = /^n,,.*r=(.*)/.exec(`${authBytes}`) ?? [];
    return {
      errorCode: 0,
      mechanisms: [],
      authBytes: Buffer.from(nonce ? challengeOf(nonce) : 'v=AA=='),
    };
  };
  const sasl = { mechanism: 'SCRAM-SHA-256', username: 'u', password: 'p', extensions: {} };
  await expect(logIn(ask, sasl, nodeEnv().random)).rejects.toThrow(text);
});

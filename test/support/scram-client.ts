import { createHash, createHmac, pbkdf2Sync } from 'node:crypto';

/** The client's side of SCRAM, written from RFC 5802 without the code of the broker. */
export function scramClient(
  mechanism: string,
  name: string,
  password: string,
  nonce = 'fyko+d2lbbFgONRv9qkxdawL',
) {
  const [digest, size] = mechanism.endsWith('256') ? ['sha256', 32] : ['sha512', 64];
  const hmac = (key, text) => createHmac(digest, key).update(text).digest();
  const bare = `n=${name.replaceAll('=', '=3D').replaceAll(',', '=2C')},r=${nonce}`;
  return {
    first: `n,,${bare}`,
    /** @param change may spoil the message before it is signed */
    last(serverFirst: string, change = (text: string) => text) {
      const [, both, salt, iterations] = /^r=(.*),s=(.*),i=(\d+)$/.exec(serverFirst)!;
      const salted = pbkdf2Sync(
        password,
        Buffer.from(salt, 'base64'),
        Number(iterations),
        size,
        digest,
      );
      const clientKey = hmac(salted, 'Client Key');
      const withoutProof = change(`c=biws,r=${both}`);
      const signed = `${bare},${serverFirst},${withoutProof}`;
      const signature = hmac(createHash(digest).update(clientKey).digest(), signed);
      const proof = Buffer.from(clientKey.map((byte, at) => byte ^ signature[at])).toString(
        'base64',
      );
      return {
        message: `${withoutProof},p=${proof}`,
        expected: `v=${hmac(hmac(salted, 'Server Key'), signed).toString('base64')}`,
      };
    },
  };
}

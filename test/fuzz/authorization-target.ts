import { readAuthorization } from '../../src/api/grpc/authorization.ts';
import { LoginError } from '../../src/core/login/login.ts';
import type { Target } from './target.ts';

const basic = (text: string): string => `Basic ${Buffer.from(text).toString('base64')}`;
const headers = [basic('ann:sécret'), basic('a:b:c'), 'bearer eyJhbGciOiJub25lIn0.e30.-_8='];

/** The header of a gRPC call that strangers can send. */
export const authorizationTarget: Target = {
  name: 'authorization header',
  weight: 1,
  corpus: headers.map((header) => Buffer.from(header)),
  run(bytes) {
    const header = Buffer.from(bytes).toString('latin1');
    const secret = readAuthorization(header);
    const again =
      'token' in secret ? `Bearer ${secret.token}` : basic(`${secret.name}:${secret.password}`);
    const bare = (text: string): string => text.replace(/^\w+ +|=+$/g, '');
    if (bare(again) !== bare(header)) throw new Error('a part of the header was skipped');
    if (Object.values(secret).includes('')) throw new Error('an empty secret has passed');
  },
  refuses: (error) => error instanceof LoginError,
};

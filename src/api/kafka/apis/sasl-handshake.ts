import { type Api, api } from '../api.ts';
import { arrayOf, int16, string } from '../fields.ts';
import { STRING } from '../wire-types.ts';

const request = { mechanism: string('0+') };

const response = { errorCode: int16('0+'), mechanisms: arrayOf('0+', STRING) };

/** Chooses the mechanism of a login. */
export const saslHandshake: Api = api(
  {
    key: 17,
    name: 'SaslHandshake',
    versions: '0-1',
    flexible: 'none',
    role: 'sasl',
    request,
    response,
  },
  async ({ mechanism }, { login, version }) => {
    const result = login.handshake(mechanism, version === 0);
    return result && { errorCode: result.error.code, mechanisms: result.mechanisms };
  },
);

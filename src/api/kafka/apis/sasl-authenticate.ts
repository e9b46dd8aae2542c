import { type Api, api } from '../api.ts';
import { bytes, int16, int64, string } from '../fields.ts';
import { errorFields } from '../kafka-errors.ts';

const request = { authBytes: bytes('0+') };

const response = {
  errorCode: int16('0+'),
  errorMessage: string('0+', { nullable: '0+' }),
  authBytes: bytes('0+'),
  sessionLifetimeMs: int64('1+'),
};

/** Carries one SASL message each way. */
export const saslAuthenticate: Api = api(
  {
    key: 36,
    name: 'SaslAuthenticate',
    versions: '0-2',
    flexible: '2+',
    role: 'sasl',
    request,
    response,
  },
  async ({ authBytes }, { login }) => {
    const step = await login.authenticate(authBytes);
    if (step === null) return null;
    return 'error' in step
      ? { ...errorFields(step), authBytes: new Uint8Array(0), sessionLifetimeMs: 0 }
      : { ...errorFields(undefined), authBytes: step.reply, sessionLifetimeMs: step.lifetimeMs };
  },
);

/**
 * Authentication after SaslHandshake 0: a frame is nothing but the message, so only a closed
 * connection tells a failure.
 */
export const rawSaslMessage: Api = {
  ...saslAuthenticate,
  open: (message) => ({
    heapBytes: 0,
    decode:
      () =>
      async ({ login }) => {
        const step = await login.authenticate(message);
        return step === null || 'error' in step ? null : ({ fields }) => fields.bytes(step.reply);
      },
  }),
};

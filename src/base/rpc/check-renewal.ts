import { createPrivateKey, X509Certificate } from 'node:crypto';
import { createSecureContext } from 'node:tls';
import type { TlsOptions } from './transport.ts';

/** Throws if certificates that are to replace `previous` are half-written, or do not go together. */
export function checkRenewal(next: TlsOptions, previous: TlsOptions): void {
  const [ca, cert, key] = (['ca', 'cert', 'key'] as const).map((part) => {
    if (next[part] === undefined && previous[part] === undefined) return undefined;
    const text = new TextDecoder().decode(next[part]);
    // OpenSSL silently ignores an authority that is cut off.
    const begun = text.match(/-----BEGIN/g)?.length ?? 0;
    if (begun === text.match(/-----END [^-]+-----/g)?.length) return text;
    throw new Error(`the new \`${part}\` is empty, cut off, or not PEM`);
  });
  if ((cert ?? key) && !new X509Certificate(cert!).checkPrivateKey(createPrivateKey(key!)))
    throw new Error('the new `key` is not the private key of the new `cert`');
  createSecureContext({ ca, cert, key });
}

import type { Timers } from '../../base/env/ports.ts';
import { Renewable } from '../../base/env/renewable.ts';
import { checkRenewal } from '../../base/rpc/check-renewal.ts';
import type { TlsOptions } from '../../base/rpc/transport.ts';
import type { ClientTls, ConnectOptions } from '../api/client.ts';
import { argumentError } from '../errors.ts';
import { onlyKnownIfAny } from '../options.ts';
import type { ClientLogger } from '../warnings.ts';

/** A connection waits this long for the function, and then uses the previous certificates. */
const READ_TIMEOUT_MS = 5_000;

/** The transport's certificates. `loadTls` is called again before each handshake. */
export async function clientTls(
  { tls: fixed, loadTls }: ConnectOptions,
  timers: Timers,
  logger: ClientLogger,
): Promise<TlsOptions | undefined> {
  const pem = (tls: ClientTls): TlsOptions => {
    if (typeof tls !== 'object' && loadTls !== undefined)
      throw argumentError('`loadTls` must return `{ ca, cert, key }`, or some of them');
    onlyKnownIfAny('option `tls`', tls, { ca: true, cert: true, key: true });
    const parts = Object.entries(tls).filter(([, value]) => value !== undefined);
    return Object.fromEntries(
      parts.map(([name, value]) => [name, typeof value === 'string' ? Buffer.from(value) : value]),
    );
  };
  if (loadTls === undefined) return fixed === undefined ? undefined : pem(fixed);
  if (typeof loadTls !== 'function' || fixed !== undefined)
    throw argumentError('`loadTls` must be a function, given in place of `tls`');
  const certificates = new Renewable<TlsOptions>(
    {
      async read(previous) {
        const next = pem(await loadTls());
        if (previous !== undefined) checkRenewal(next, previous);
        return next;
      },
      onFailed: (err) =>
        logger.warn({ err }, 'the certificates cannot be reloaded; the previous ones stay in use'),
      timeoutMs: READ_TIMEOUT_MS,
    },
    timers,
  );
  return { ...(await certificates.reload()), latest: () => certificates.reload() };
}

import { PeriodicTask } from '../../base/env/periodic-task.ts';
import type { Clock, Timers } from '../../base/env/ports.ts';
import { unskippedMs } from '../../base/env/test-time.ts';
import type { Logger } from '../../base/telemetry/logger.ts';
import type { Family, Gauge, Metrics } from '../../base/telemetry/metrics.ts';
import type { Certificates } from './tls-files.ts';

/** How often the files are read again. */
const LOOK_MS = 60_000;
const DAY_MS = 86_400_000;
/** From this many days before a certificate expires, the node warns once a day. */
const WARNING_DAYS = 30;

export interface CertificateWatchDeps {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly metrics: Metrics;
}

interface Watched {
  readonly certificates: Certificates;
  readonly expiry: Gauge;
  /** The last logged reason why the files could not be loaded. */
  trouble: string;
  warnedMs: number;
}

/** Loads renewed certificates while the node runs, and warns of those that will soon expire. */
export class CertificateWatch {
  readonly #deps: CertificateWatchDeps;
  readonly #watched: readonly Watched[];
  readonly #task: PeriodicTask;
  readonly #authorityExpiry: Family<Gauge>;

  constructor(all: readonly Certificates[], deps: CertificateWatchDeps) {
    this.#deps = deps;
    const expiry = deps.metrics.gauge(
      'varve_server_certificate_expiry_seconds',
      'When the certificate of a listener expires, in seconds since 1970.',
      ['settings'],
    );
    this.#authorityExpiry = deps.metrics.gauge(
      'varve_server_authority_expiry_seconds',
      'When the first authority expires that a listener trusts or has in its chain, in seconds since 1970; +Inf without one.',
      ['settings'],
    );
    this.#watched = all.map((certificates) => ({
      certificates,
      trouble: '',
      warnedMs: Number.NEGATIVE_INFINITY,
      expiry: expiry.labels(certificates.settings.prefix),
    }));
    for (const each of this.#watched) this.#tellOfExpiry(each);
    this.#task = new PeriodicTask(deps, {
      name: 'read certificates',
      intervalMs: LOOK_MS,
      run: () => this.renew(),
      isNeeded: () => all.length > 0,
    }).start();
  }

  async renew(): Promise<void> {
    await Promise.all(this.#watched.map((each) => this.#renew(each)));
  }

  close(): void {
    this.#task.stop();
  }

  async #renew(watched: Watched): Promise<void> {
    const { certificates } = watched;
    const { prefix: settings } = certificates.settings;
    try {
      const isNew = await certificates.renew();
      watched.trouble = '';
      if (isNew) {
        const expires = new Date(certificates.expiresMs).toISOString();
        this.#deps.logger.info({ settings, expires }, 'a renewed certificate is in use');
        watched.warnedMs = Number.NEGATIVE_INFINITY;
      }
    } catch (error) {
      // A certificate and its key are often replaced one after the other.
      const reason = (error as Error).message;
      const isKnown = reason === watched.trouble;
      watched.trouble = reason;
      const message = 'certificates cannot be read again; those from before stay in use';
      if (!isKnown) this.#deps.logger.warn({ settings, reason }, message);
    }
    this.#tellOfExpiry(watched);
  }

  #tellOfExpiry(watched: Watched): void {
    const { logger, clock } = this.#deps;
    const { expiresMs, authorityExpiresMs, settings } = watched.certificates;
    watched.expiry.set(expiresMs / 1000);
    this.#authorityExpiry.labels(settings.prefix).set(authorityExpiresMs / 1000);
    const nowMs = unskippedMs(clock);
    if (nowMs - watched.warnedMs < DAY_MS) return;
    for (const [what, atMs, file] of [
      ['a certificate', expiresMs, settings.certFile],
      ['a certificate authority', authorityExpiresMs, settings.clientCaFile || settings.certFile],
    ] as const) {
      if (atMs - nowMs > WARNING_DAYS * DAY_MS) continue;
      watched.warnedMs = nowMs;
      const fields = { settings: settings.prefix, file, expires: new Date(atMs).toISOString() };
      if (atMs > nowMs) logger.warn(fields, `${what} expires soon`);
      else logger.error(fields, `${what} has expired: it is refused by others`);
    }
  }
}

import { delay } from '../../../base/env/abortable.ts';
import { RecentMap } from '../../../base/model/recent-map.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import { orNothing } from '../../../client/admin/briefly.ts';
import { scanTransactions, type TransactionScan } from '../../../client/admin/transaction-scan.ts';
import type { Admin } from '../../../client/api/admin.ts';
import type { ClusterSurvey } from '../../../client/api/admin-cluster.ts';
import type { CallOptions } from '../../../client/api/calls.ts';
import type { Client } from '../../../client/api/client.ts';
import type { ClientEnv } from '../../../client/client-env.ts';
import type { Asking } from '../../operations/assess-impact.ts';
import { Confirmations } from '../changes/confirmations.ts';
import { Monitor } from '../views/monitor.ts';

const SAMPLE_MS = 5_000;
/** The first samples come sooner: a rate needs two, and a line three. */
const FIRST_SAMPLES_MS = [1_000, 1_000, 2_000];
/** How long the first view waits for figures. After that it is shown without them. */
const FIRST_VIEW_MS = 300;
const ASKED_MAX = 200;

/** Both have the visitor's rights. What `polling` is denied stays out of the audit log. */
export interface Clients {
  readonly client: Client;
  readonly polling: Client;
}

/** What a session has learnt under one version of its visitor's rights. */
interface Knowledge {
  readonly rights: string;
  readonly monitor: Monitor;
  readonly sampled: Promise<unknown>;
  readonly asked: RecentMap<string, true>;
  readonly ending: AbortController;
}

/**
 * What the console holds for one visitor: clients of the cluster, a running monitor, and previews.
 */
export class Session {
  readonly client: Client;
  readonly admin: Admin;
  /** For what the console asks by itself. */
  readonly polling: Admin;
  readonly confirmations: Confirmations;
  readonly #pollingClient: Client;
  readonly #env: ClientEnv;
  readonly #logger: Logger;
  #known: Knowledge;
  #survey: Promise<ClusterSurvey> | undefined;

  constructor({ client, polling }: Clients, rights: string, env: ClientEnv, logger: Logger) {
    this.client = client;
    this.admin = client.admin();
    this.polling = polling.admin();
    this.confirmations = new Confirmations(env);
    this.#pollingClient = polling;
    this.#env = env;
    this.#logger = logger;
    this.#known = this.#begin(rights);
  }

  get monitor(): Monitor {
    return this.#known.monitor;
  }

  /** Resolves when the first samples are there, or after `FIRST_VIEW_MS`. */
  get sampled(): Promise<unknown> {
    return this.#known.sampled;
  }

  /**
   * Forgets all samples if the rights have changed: even a total can tell of what is hidden now.
   */
  follow(rights: string): void {
    if (rights === this.#known.rights || this.#known.ending.signal.aborted) return;
    this.#known.ending.abort();
    this.#known = this.#begin(rights);
  }

  /**
   * Whether the visitor has asked this before. Only the first time is their own act; then the page
   * polls.
   */
  isRepeat(...request: readonly (string | number)[]): boolean {
    const key = request.join(' ');
    const isKnown = this.#known.asked.get(key) ?? false;
    this.#known.asked.set(key, true);
    return isKnown;
  }

  clientFor(...request: readonly string[]): Client {
    return this.isRepeat(...request) ? this.#pollingClient : this.client;
  }

  adminFor(...request: readonly string[]): Admin {
    return this.isRepeat(...request) ? this.polling : this.admin;
  }

  /** The calls of one page share a survey that is under way. */
  surveyCluster(): Promise<ClusterSurvey> {
    this.#survey ??= this.polling.surveyCluster().finally(() => {
      this.#survey = undefined;
    });
    return this.#survey;
  }

  /**
   * The console asks for the facts of a warning by itself, so a denial stays out of the audit log.
   */
  get asking(): Asking {
    return { admin: this.polling, nowMs: this.#env.clock.wallMs() };
  }

  scanTransactions(admin: Admin, options: CallOptions = {}): Promise<TransactionScan> {
    return scanTransactions(admin, this.#env.clock.wallMs(), options);
  }

  async close(): Promise<void> {
    const { ending } = this.#known;
    ending.abort();
    const now = { signal: ending.signal };
    await Promise.all([this.client.close(now), this.#pollingClient.close(now)]);
  }

  #begin(rights: string): Knowledge {
    const monitor = new Monitor(this.polling, this.#env.clock);
    const ending = new AbortController();
    const first = Promise.all([
      this.#repeat(() => monitor.sampleTopics(), ending.signal),
      this.#repeat(() => monitor.sampleBrokers(), ending.signal),
      this.#repeat(() => monitor.sampleGroups(), ending.signal),
      this.#repeat(() => monitor.sampleQueues(), ending.signal),
    ]);
    const sampled = Promise.race([first, delay(FIRST_VIEW_MS, this.#env.timers)]);
    return { rights, monitor, sampled, asked: new RecentMap(ASKED_MAX), ending };
  }

  async #repeat(sample: () => Promise<void>, signal: AbortSignal, round = 0): Promise<void> {
    await orNothing(sample()).catch((err: unknown) =>
      this.#logger.error({ err }, 'the console could not sample the cluster'),
    );
    delay(FIRST_SAMPLES_MS[round] ?? SAMPLE_MS, this.#env.timers, signal).then(
      () => this.#repeat(sample, signal, round + 1),
      () => {},
    );
  }
}

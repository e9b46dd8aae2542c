import type { Acl, Right } from '../../../base/model/acl.ts';
import { type Caller, nodeCaller } from '../../../base/model/caller.ts';
import type { ApiError } from '../../../base/model/errors.ts';
import type { Refusal } from '../../../base/model/refusal.ts';
import type { AuditLog } from '../../../base/telemetry/audit-log.ts';
import type { Counter, Family, Metrics } from '../../../base/telemetry/metrics.ts';
import { readGauges } from '../../../base/telemetry/metrics.ts';
import {
  type AccessConfig,
  type AccessMode,
  accessSettings,
  modeOf,
  principalsIn,
} from '../../access/access-config.ts';
import { originsOf } from '../../access/copied-topics.ts';
import { decidingAcl, isAllowed, isAllowedOnAny, type Subject } from '../../access/decision.ts';
import { DecisionCache } from '../../access/decision-cache.ts';
import { Quotas, quotaOf } from '../../access/quotas.ts';
import { denial, namelessDenial, reasonOf } from '../../access/wording.ts';
import type { MetadataReplica } from '../../controller/metadata-replica.ts';
import type { QuotaKey } from '../../metadata/access.ts';
import type { MetadataImage } from '../../metadata/image.ts';
import { queueOfRedriveTopic } from '../../metadata/queues.ts';
import { type Need, onTopic, onTopicsOfQueue } from '../use-cases/rights.ts';
import { Staleness, type StalenessDeps } from './staleness.ts';

export interface AccessControlDeps extends Omit<StalenessDeps, 'onChange'> {
  readonly metadata: Pick<MetadataReplica, 'image' | 'onImage'>;
  readonly audit: Pick<AuditLog, 'record'>;
  readonly metrics: Metrics;
}

/** A line of the audit log holds at most this much of a text that a client has chosen. */
const MAX_TEXT = 300;

export const whoIs = ({
  principal,
  host,
  clientId,
}: Omit<Caller, 'signal'>): Omit<Caller, 'signal'> => ({
  principal,
  host,
  clientId: clientId.slice(0, MAX_TEXT),
});

/**
 * Decides what callers may do at this broker, and how fast. It reads the committed metadata at each
 * decision, so a revocation holds as soon as it is here.
 */
export class AccessControl {
  readonly #config: AccessConfig;
  readonly #deps: AccessControlDeps;
  readonly #superUsers: ReadonlySet<string>;
  readonly #staleness: Staleness;
  readonly #decisions = new DecisionCache();
  readonly #quotas = new Quotas();
  readonly #throttled: Family<Counter>;
  readonly #listeners = new Set<() => void>();
  readonly #unfollow: () => void;
  #mode: AccessMode;

  /**
   * The node must have caught up with the metadata, as an empty image would say that the mode is
   * `off`.
   */
  constructor(config: AccessConfig, deps: AccessControlDeps) {
    const { metadata, metrics } = deps;
    this.#config = config;
    this.#deps = deps;
    this.#superUsers = principalsIn(accessSettings.superUsers.key, config.superUsers);
    this.#staleness = new Staleness(config.maxStalenessMs, {
      ...deps,
      onChange: () => this.#changed(),
    });
    this.#mode = modeOf(metadata.image, config.mode);
    this.#staleness.watch(this.#mode === 'enforce');
    this.#unfollow = metadata.onImage((before, after) => this.#follow(before, after));
    readGauges(
      metrics,
      'varve_access_mode',
      '1 for the access.mode that holds on this broker.',
      'mode',
      () => ({ off: 0, audit: 0, enforce: 0, [this.#mode]: 1 }),
    );
    this.#throttled = metrics.counter(
      'varve_quota_throttles_total',
      'Requests after which a client had to wait, by quota.',
      ['quota'],
    );
  }

  get mode(): AccessMode {
    return this.#mode;
  }

  /** The mode that holds while the cluster has none. */
  get ownMode(): AccessMode {
    return this.#config.mode;
  }

  get staleness(): ApiError | undefined {
    return this.#staleness.error;
  }

  /**
   * Calls `listener` in the turn in which a right or a login may have ended. The returned function
   * removes it.
   */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  stop(): void {
    this.#unfollow();
    this.#staleness.watch(false);
  }

  /** Why the caller must not go on, if so. A denial goes into the audit log. */
  refusal(caller: Caller, need: Need): Refusal | undefined {
    const stale = this.staleness;
    if (stale !== undefined) return { error: stale.error, detail: stale.message };
    if (this.has(caller, need)) return undefined;
    const source = this.#sourceLacking(caller, need);
    if (source !== undefined) return this.refusal(caller, source);
    const { operation, resource, name, shownAs, advice } = need;
    const isAudit = this.#mode === 'audit';
    const acl = decidingAcl(this.#deps.metadata.image.access, caller, need);
    const refusal =
      shownAs === undefined
        ? denial(caller.principal, need, acl !== undefined)
        : namelessDenial(caller.principal, need, shownAs);
    if (!caller.isPolling)
      this.#deps.audit.record({
        event: 'denial',
        ...whoIs(caller),
        operation,
        resource,
        name: name.slice(0, MAX_TEXT),
        outcome: isAudit ? 'would be denied' : refusal.error.name,
      });
    if (isAudit) return undefined;
    return advice ? { ...refusal, detail: `${refusal.detail}; ${advice}` } : refusal;
  }

  /** Whether a list shows an item. What it leaves out is not a denial. */
  shows(caller: Subject, need: Need): boolean {
    return this.#mode === 'audit' || this.has(caller, need);
  }

  has(caller: Subject, need: Need): boolean {
    return this.#mode === 'off' || this.hasIfEnforced(caller, need);
  }

  hasIfEnforced(caller: Subject, need: Need): boolean {
    if (this.isSuper(caller)) return true;
    const { access } = this.#deps.metadata.image;
    const isOwn = need.isOnAny
      ? isAllowedOnAny(access, caller, need.operation, need.resource)
      : this.#decisions.isAllowed(access, caller, need);
    if (isOwn) return this.#sourceLacking(caller, need) === undefined;
    return need.or !== undefined && isAllowed(access, caller, need.or);
  }

  /**
   * A denial of Read holds for the copies of a topic: snapshots, dead letters and redriven jobs. The
   * reader of redriven jobs needs Read on the topics of their queue, too.
   */
  #sourceLacking(caller: Subject, right: Right): Right | undefined {
    if (right.operation !== 'Read' || right.resource !== 'topic') return undefined;
    const { image } = this.#deps.metadata;
    const origins = originsOf(image.queues, right.name);
    if (origins.length === 0 || !isAllowed(image.access, caller, right)) return undefined;
    const queue = queueOfRedriveTopic(right.name);
    const needed = queue === undefined ? [] : onTopicsOfQueue(queue)(image);
    return (
      needed.find((source) => !isAllowed(image.access, caller, source)) ??
      origins
        .map((name) => onTopic('Read', name))
        .find((origin) => decidingAcl(image.access, caller, origin)?.permission === 'deny')
    );
  }

  explain(
    subject: Subject,
    right: Right,
  ): { readonly allowed: boolean; readonly reason: string; readonly acl?: Acl | undefined } {
    if (this.isSuper(subject))
      return { allowed: true, reason: `${subject.principal} is in super.users` };
    const source = this.#sourceLacking(subject, right);
    if (source !== undefined) return this.explain(subject, source);
    const acl = decidingAcl(this.#deps.metadata.image.access, subject, right);
    return {
      allowed: acl?.permission === 'allow',
      reason: reasonOf(subject.principal, right, acl),
      acl,
    };
  }

  /**
   * Counts `amount` against a quota, and returns the milliseconds for which the client is over it.
   * With 0 it only asks. Whoever waits asks again each second, as the quota may have changed.
   */
  charge(client: Omit<Caller, 'signal'>, key: QuotaKey, amount: number): number {
    const { metadata, clock } = this.#deps;
    const { access } = metadata.image;
    if (access.quotas.size === 0 || client.principal === nodeCaller.principal) return 0;
    const waitMs = this.#quotas.charge(access, client, key, amount, clock.monotonicMs());
    if (waitMs > 0 && amount > 0) this.#throttled.labels(key).add(1);
    return waitMs;
  }

  /** What a quota allows the client in a second; infinite if none applies. */
  rateOf(client: Omit<Caller, 'signal'>, key: QuotaKey): number {
    const { access } = this.#deps.metadata.image;
    const isFree = access.quotas.size === 0 || client.principal === nodeCaller.principal;
    return (isFree ? undefined : quotaOf(access, client, key)?.rate) ?? Number.POSITIVE_INFINITY;
  }

  isSuper({ principal }: Pick<Subject, 'principal'>): boolean {
    return principal === nodeCaller.principal || this.#superUsers.has(principal);
  }

  #follow(before: MetadataImage, after: MetadataImage): void {
    const mode = modeOf(after, this.#config.mode);
    // A worker needs rights on the topics of its queue.
    const isSame =
      before.access === after.access && (mode === 'off' || before.queues === after.queues);
    if (mode === this.#mode && isSame) return;
    this.#mode = mode;
    this.#staleness.watch(mode === 'enforce');
    this.#changed();
  }

  #changed(): void {
    for (const listener of this.#listeners) listener();
  }
}

import { MAX_TIMEOUT_FACTOR } from '../../base/env/pause-watch.ts';
import { randomId } from '../../base/env/random-id.ts';
import { unskippedMs } from '../../base/env/test-time.ts';
import { ApiError, Errors } from '../../base/model/errors.ts';
import { type StoredObject, StoreError } from '../../base/object-store/store.ts';
import { type BrokerImage, listedBrokers, sortedBrokers } from '../../core/metadata/image.ts';
import type { BucketClaim } from '../../core/metadata/tiers.ts';
import type { Bucket } from './bucket.ts';
import { type Claimant, claimName, judge, newestClaims, type Verdict } from './claim-rules.ts';
import { CLAIMS, numberIn, numberText } from './format/object-names.ts';
import type { TierDeps } from './tier-deps.ts';

const RENEWAL_MS = 60_000;
/** A cluster that runs renews its claim well within this many periods. */
const QUIET_PERIODS = 3;
/** More than are kept, so that a failed removal is retried. */
const LISTED_GENERATIONS = 12;

export const NOT_CLAIMED = 'the cluster has not claimed the bucket yet';

/**
 * Tells whether this cluster owns its bucket. Only the owner writes, evicts and removes. The node of
 * the active controller renews the claim: first in the metadata, and then in the bucket.
 */
export class Ownership {
  /** What the bucket said when it last answered. */
  verdict: Verdict = { state: 'unclaimed' };
  /** Whether it has answered the last check. */
  #isReached = false;
  readonly #bucket: Bucket;
  readonly #deps: TierDeps;
  readonly #periodMs: number;
  #checkAtMs = 0;
  #renewAtMs = 0;
  #seenToken: string | undefined;
  #firstAskedMs: number | undefined;

  constructor(bucket: Bucket, deps: TierDeps) {
    const { deleteDelayMs, taskIntervalMs } = deps.tierConfig;
    this.#bucket = bucket;
    this.#deps = deps;
    this.#periodMs = Math.max(taskIntervalMs, Math.min(RENEWAL_MS, deleteDelayMs / 8));
  }

  /** Only after a renewal: until then the cluster would also claim an empty mount point. */
  get isOwner(): boolean {
    return this.#isReached && this.verdict.state === 'owned' && !this.#isFirstClaim;
  }

  /**
   * Whether the delete delay has passed since the claim had this generation. Renewals measure it,
   * so it survives restarts, needs no wall clock, and stands still for a copy of the cluster.
   */
  hasWaitedSince(generation: number): boolean {
    if (!this.#isReached || this.verdict.state !== 'owned') return false;
    const renewals =
      numberIn(this.verdict.name) - Math.max(generation, this.#claim!.firstGeneration);
    return (renewals - 1) * this.#periodMs >= this.#deps.tierConfig.deleteDelayMs;
  }

  /** Call it regularly, one call at a time. Throws as `confirm` does, unless a claim is to come. */
  async keep(): Promise<void> {
    const { clock, isController } = this.#deps;
    const nowMs = clock.monotonicMs();
    const claim = this.#claim;
    if (claim?.token !== this.#seenToken) {
      // A node that has just started may be a copy, so it lets the original renew first.
      const periods = this.#seenToken === undefined ? QUIET_PERIODS : 1;
      this.#renewAtMs = nowMs + periods * this.#periodMs;
      this.#seenToken = claim?.token;
    }
    const isDue = isController() && (nowMs >= this.#renewAtMs || this.#isFirstClaim);
    if (this.isOwner && !isDue && nowMs < this.#checkAtMs) return;
    this.#checkAtMs = nowMs + this.#periodMs;
    const verdict = await this.#check();
    if (!isController() || claim?.token !== this.#claim?.token) return;
    if (claim === undefined) await this.#replace(claim, 1);
    else if (verdict.state !== 'owned' || verdict.name !== claimName(claim))
      await this.#publish(claim);
    else if (isDue) await this.#replace(claim);
  }

  /** For a cluster without a claim. @throws StoreError if another one has claimed the bucket */
  async confirmFree(): Promise<void> {
    const claims = await this.#listClaims();
    // They may be this cluster's own, of which this node has yet to hear.
    if (claims.size > 0) await this.#deps.catchUp();
    if (claims.size === 0 || this.#claim !== undefined) return;
    const verdict = judge(undefined, this.#claimant, claims.keys());
    if (verdict.state === 'foreign') throw new StoreError(verdict.reason);
  }

  /** A node that starts must decrypt the claim. While that is unknown, any key may be needed. */
  async neededKeyIds(): Promise<readonly string[]> {
    const claim = this.#claim;
    const keyId = claim && (await this.#bucket.keyIdOf(CLAIMS + claimName(claim)));
    return keyId === undefined ? this.#bucket.keyIds : [keyId];
  }

  /** Asks the bucket now. @throws StoreError unless this cluster owns it */
  async confirm(): Promise<void> {
    if ((await this.#check()).state !== 'owned') throw new StoreError(NOT_CLAIMED);
  }

  /**
   * Takes the bucket from whichever cluster owns it. Returns false if this one does.
   *
   * @throws ApiError without `force`, if the owner seems to be running
   */
  async adopt(force: boolean): Promise<boolean> {
    const claims = await this.#listClaims();
    await this.#deps.catchUp();
    const claim = this.#claim;
    if (judge(claim, this.#claimant, claims.keys()).state !== 'foreign') return false;
    const [newest] = newestClaims(claims.keys());
    const quietMs = unskippedMs(this.#deps.clock) - (claims.get(newest ?? '')?.modifiedMs ?? 0);
    const waitMs = QUIET_PERIODS * this.#periodMs - quietMs;
    if (!force && newest === undefined)
      throw new ApiError(
        Errors.POLICY_VIOLATION,
        'the bucket has no claim, so it is not the one that this cluster has used; check remote.storage.url and the key, or force the adoption if that bucket is lost',
      );
    if (!force && claim === undefined)
      throw new ApiError(
        Errors.POLICY_VIOLATION,
        'this cluster has never used the bucket, and no purge or erasure would reach the objects of the one that has; give it another remote.storage.url, or force the adoption',
      );
    if (!force && waitMs > 0)
      throw new ApiError(
        Errors.POLICY_VIOLATION,
        `the owner of the bucket was running ${Math.max(0, Math.round(quietMs / 1000))} s ago, and would lose records; stop it for good and wait ${Math.ceil(waitMs / 1000)} s, or force the adoption`,
      );
    // The gap outdoes a renewal that is on its way.
    const highest = Math.max(claim?.generation ?? 0, newest === undefined ? 0 : numberIn(newest));
    await this.#replace(claim, highest + QUIET_PERIODS);
    return true;
  }

  get #claim(): BucketClaim | undefined {
    return this.#deps.replicas.image.tiers.claim;
  }

  get #isFirstClaim(): boolean {
    return this.#claim?.generation === this.#claim?.firstGeneration;
  }

  get #claimant(): Claimant {
    const { image } = this.#deps.replicas;
    return { clusterId: image.cluster!.clusterId, places: this.#placesOf(listedBrokers(image)) };
  }

  #placesOf(brokers: readonly BrokerImage[]): string[] {
    return brokers.map(({ peerAddress }) => peerAddress || this.#deps.logs.path);
  }

  /** @throws StoreError also if the bucket is another cluster's */
  async #check(): Promise<Verdict> {
    const verdict = await this.#ask().catch((error: unknown) => {
      this.#isReached = false;
      throw error;
    });
    this.verdict = verdict;
    this.#isReached = true;
    if (verdict.state === 'foreign') throw new StoreError(verdict.reason);
    return verdict;
  }

  /**
   * With versioning each removed claim leaves a delete marker, which a list has to walk over. Only
   * the newest claim counts, so the list begins shortly before this cluster's own.
   */
  async #listClaims(): Promise<Map<string, StoredObject>> {
    const from = (this.#claim?.generation ?? 0) - LISTED_GENERATIONS;
    if (from > 0) {
      const recent = await this.#bucket.list(CLAIMS, { after: numberText(from) });
      if (newestClaims(recent.keys()).length > 0) return recent;
    }
    return await this.#bucket.list(CLAIMS);
  }

  async #ask(): Promise<Verdict> {
    const before = this.#claim?.token;
    const names = [...(await this.#listClaims()).keys()];
    const verdict = judge(this.#claim, this.#claimant, names);
    // A node with another key must write no object.
    if (verdict.state === 'owned' && this.verdict.state !== 'owned')
      await this.#bucket.read(CLAIMS + verdict.name, () => {});
    if (verdict.state !== 'foreign') {
      this.#checkOwnPlace();
      return verdict;
    }
    // The metadata of this node may be older or newer than the list.
    await this.#deps.catchUp();
    return before === this.#claim?.token ? verdict : await this.#ask();
  }

  /**
   * A copy lists the nodes of its original as in service until their sessions end. So a node that
   * the claim does not name cannot tell before then whether another one has stayed.
   */
  #checkOwnPlace(): void {
    const { clock, replicas, sessionTimeoutMs } = this.#deps;
    this.#firstAskedMs ??= clock.monotonicMs();
    if (clock.monotonicMs() - this.#firstAskedMs >= 2 * MAX_TIMEOUT_FACTOR * sessionTimeoutMs)
      return;
    const own = replicas.image.brokers.get(replicas.nodeId);
    if (own && this.#claim?.places.includes(this.#placesOf([own])[0]!) === false)
      throw new StoreError('this node has a new address, and waits to see that it is not a copy');
  }

  /** @param firstGeneration missing for a renewal */
  async #replace(known: BucketClaim | undefined, firstGeneration?: number): Promise<void> {
    const { random, changeTiers, replicas } = this.#deps;
    const line =
      firstGeneration === undefined
        ? { ...known!, generation: known!.generation + 1, previousToken: known!.token }
        : { generation: firstGeneration, firstGeneration, previousToken: '' };
    // A node that is out of service now may be the only one that keeps its address.
    const places = this.#placesOf(sortedBrokers(replicas.image));
    const claim = { ...line, ...this.#claimant, places, token: randomId(random) };
    // No broker has registered yet, and a claim without places would never count.
    if (claim.places.length === 0) throw new StoreError(NOT_CLAIMED);
    await changeTiers({ claim: { knownToken: known?.token ?? '', claim } });
    await this.#publish(claim);
  }

  async #publish(claim: BucketClaim): Promise<void> {
    const { clusterId, places, generation } = claim;
    // The content is for people. Only the name counts.
    await this.#bucket.put(
      CLAIMS + claimName(claim),
      Buffer.from(`${JSON.stringify({ clusterId, places })}\n`),
    );
    await this.confirm();
    // A list that runs beside a renewal may miss the newest claim, so some older ones stay.
    for (const name of (await this.#listClaims()).keys())
      if (numberIn(name) < generation - QUIET_PERIODS) await this.#bucket.remove(CLAIMS + name);
  }
}

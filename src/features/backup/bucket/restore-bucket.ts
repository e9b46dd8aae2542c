import { forEachLimited } from '../../../base/env/concurrency.ts';
import { nameList } from '../../../base/model/name-list.ts';
import type { Store } from '../../../base/object-store/store.ts';
import { orNothing } from '../../../client/admin/briefly.ts';
import { argumentError, VarveError } from '../../../client/errors.ts';
import { Retry } from '../../../client/retry.ts';
import { hasReservedPrefix, topicByName } from '../../../core/metadata/image.ts';
import { jobTopicsOf } from '../../../core/metadata/queues.ts';
import type { Cluster, Snapshot } from '../cluster.ts';
import type { BackupDeps } from '../create.ts';
import { carryOut } from '../restore/carry-out.ts';
import { checkConfirmed } from '../restore/confirmation.ts';
import { addLiveMarkers, type ErasedKeys } from '../restore/erased-keys.ts';
import { type Facts, loginOf } from '../restore/inspect-target.ts';
import { LaterErasures } from '../restore/later-erasures.ts';
import { topicsOnceNamed } from '../restore/live-topics.ts';
import { sourceText } from '../restore/options.ts';
import type { Plan } from '../restore/plan.ts';
import { inCluster, readProgress } from '../restore/progress.ts';
import { checkRights } from '../restore/rights.ts';
import { validate } from '../restore/validate.ts';
import { addMetadata, skippedProducerIds } from '../restore/write-state.ts';
import { refuseStandby } from '../standby/rules.ts';
import { BucketArchive } from './bucket-archive.ts';
import { chooseTopics } from './choose-topics.ts';
import { joinPlans, planStep, type Step } from './plan-bucket.ts';
import { type BucketOptions, type BucketSelection, selectTopic } from './select-topic.ts';
import { readStoredTopics } from './stored-topics.ts';

/** Each of them fills several partitions at a time. */
const TOPICS_AT_A_TIME = 2;

export interface BucketDeps extends Omit<BackupDeps, 'archive'> {
  /** The old cluster's bucket, which is only read. */
  readonly store: Store;
}

/**
 * Restores tiered topics from the bucket of a lost cluster. Each topic opens when it is complete.
 *
 * @param onPlan gets the checked plan, before the first change
 */
export async function restoreBucket(
  deps: BucketDeps,
  options: BucketOptions,
  onPlan?: (plan: Plan) => Promise<void>,
): Promise<Plan> {
  if (options.as !== undefined && hasReservedPrefix(options.as))
    throw argumentError(`--as ${options.as}: names that begin with __ belong to the brokers`);
  const { cluster, store } = deps;
  const warn = (text: string): void => cluster.warnOnce(text);
  const archive = new BucketArchive(
    store,
    cluster.env.timers,
    options.skipsLost ? warn : undefined,
  );
  const close = (): void => archive.bucket.close();
  cluster.signal?.addEventListener('abort', close);
  try {
    const { steps, plan } = await planAll(cluster, archive, options);
    await onPlan?.(plan);
    for (const text of plan.warnings) warn(text);
    if (options.isDryRun) return plan;
    await forEachLimited(steps, TOPICS_AT_A_TIME, async ({ facts, decision }) => {
      await addMetadata(cluster, [skippedProducerIds(facts.selection.manifest)]);
      await carryOut({ ...deps, archive }, facts, decision);
    });
    return plan;
  } catch (error) {
    cluster.signal?.throwIfAborted();
    throw error;
  } finally {
    cluster.signal?.removeEventListener('abort', close);
    close();
  }
}

async function planAll(
  cluster: Cluster,
  archive: BucketArchive,
  options: BucketOptions,
): Promise<{ readonly steps: readonly Step[]; readonly plan: Plan }> {
  const leftOut: string[] = [];
  // The operator needs these ids also if no plan comes about.
  const warn = (text: string): void => {
    leftOut.push(text);
    cluster.warnOnce(text);
  };
  const snapshot = await cluster.snapshot();
  refuseStandby(snapshot.image);
  const stored = await readStoredTopics(archive, cluster.signal, warn);
  const chosen = chooseTopics(stored, snapshot, options, warn);
  const steps: Step[] = [];
  for (const topic of chosen) {
    const selection = await selectTopic(archive, topic, snapshot, options);
    if (isRestored(snapshot, selection, options)) continue;
    const step = planStep(await inspect(cluster, snapshot, selection, options));
    checkRights(step.facts, step.decision);
    steps.push(step);
  }
  if (steps.length === 0)
    throw new VarveError(
      'TOPIC_ALREADY_EXISTS',
      `an earlier run has restored ${nameList(chosen.map(({ name }) => name))} from this bucket, and nothing is changed`,
    );
  const tiers = await orNothing(cluster.client.admin().describeTiers());
  const tierProblem =
    tiers?.hasUrl === false ? 'no node has remote.storage.url' : tiers?.problems[0];
  const plan = joinPlans(steps, leftOut, tierProblem);
  await validate(cluster, plan);
  for (const { facts } of steps) checkConfirmed(facts);
  return { steps, plan };
}

/** Whether an earlier run has completed the topic. @throws VarveError if its name is taken */
function isRestored(
  { image }: Snapshot,
  { manifest, topics }: BucketSelection,
  options: BucketOptions,
): boolean {
  const { name, backup } = topics[0]!;
  const present = topicByName(image, name);
  if (present === undefined) return false;
  const { source, isRunning } = present.restore ?? {};
  if (source === sourceText(manifest.id, backup.topicId, options)) return !isRunning;
  const problem = isRunning
    ? `a restore has begun topic ${name} from a backup, or from other objects than this run would read`
    : `topic ${name} exists`;
  throw new VarveError(
    'TOPIC_ALREADY_EXISTS',
    `${problem}; delete it, or restore under another name with --topic and --as`,
  );
}

async function inspect(
  cluster: Cluster,
  snapshot: Snapshot,
  selection: BucketSelection,
  options: BucketOptions,
): Promise<Facts> {
  const { image } = snapshot;
  const { name, backup } = selection.topics[0]!;
  const isStore = backup.configs['key.index'] === 'events';
  const wanted = {
    groups: topicsOnceNamed(image, name).length > 0,
    queues: [...image.queues.values()].some((queue) => jobTopicsOf(queue).includes(name)),
  };
  return {
    basis: image,
    options: { ...options, topic: backup.name, as: name, keepsProgress: true },
    nowMs: cluster.env.clock.wallMs(),
    selection,
    live: await readProgress(inCluster(cluster), wanted),
    // A purge during the read may have taken a part of the progress. Then this lacks the topic.
    cluster: wanted.groups || wanted.queues ? await cluster.snapshot() : snapshot,
    login: await loginOf(cluster),
    erased: new Map(isStore ? [[name, await findErased(cluster, snapshot, selection)]] : []),
    metadata: [],
    original: { mode: selection.manifest.accessMode },
    saved: undefined,
    schedules: new Map(),
    lostEarlier: [],
    reusedOffsets: [],
    unreadFiles: [],
  };
}

/** A copy of the store in the cluster may have markers that the bucket lacks. */
async function findErased(
  cluster: Cluster,
  { image }: Snapshot,
  { manifest, topics, markers }: BucketSelection,
): Promise<ErasedKeys> {
  const topic = topics[0]!;
  const later = topic.histories.map((_, index) => new LaterErasures(topic, index, manifest.timeMs));
  const retry = new Retry(cluster.env, { signal: cluster.signal });
  for (const each of later) await addLiveMarkers(cluster, image, each, retry);
  // The plan has its own warning of the erasures that nobody knows.
  return { applied: markers, afterTime: [], since: later.map(({ keys }) => keys), isCurrent: true };
}

import { VarveError } from '../../client/errors.ts';
import { mapLimited } from '../../env/concurrency.ts';
import { type MetadataImage, topicByName } from '../../metadata/image.ts';
import type { Standby } from '../../metadata/standby.ts';
import { nameList } from '../../model/name-list.ts';
import { DamageError } from '../../object-store/store.ts';
import { type Cluster, StaleError } from '../cluster.ts';
import type { BackupDeps } from '../copies.ts';
import { leaseDeps } from '../create.ts';
import { BackupError, RotatedKeyError } from '../errors.ts';
import type { Manifest } from '../manifest.ts';
import { fillTopics } from '../restore/carry-out.ts';
import { bytesLeft, logEndsOf } from '../restore/fill-partition.ts';
import { splitAt } from '../restore/history.ts';
import { inspect } from '../restore/inspect-target.ts';
import type { RestoreOptions } from '../restore/options.ts';
import { type Plan, planRestore } from '../restore/plan.ts';
import { checkRights } from '../restore/rights.ts';
import { type SelectedTopic, selectNewest } from '../restore/selection.ts';
import { validate } from '../restore/validate.ts';
import { AT_A_TIME } from '../transfer.ts';
import { advance, refillWarnings } from './advance.ts';
import { withoutCopies } from './copy.ts';
import { type Match, matchCopies, wantedTopics } from './match.ts';
import { MovingLease } from './moving-lease.ts';
import { backupToPromote, checkOriginal, newerBackupWarnings } from './rules.ts';
import { OvertakenError, StandbyWriter } from './standby-writer.ts';
import { absentFrom, asideName, configSteps, excludedSteps, isExcluded } from './steps.ts';

/** The follower may apply a newer backup while the plan is made. */
const MAX_ATTEMPTS = 5;
/** With so little left to copy, the service does not stay down for the sake of uploads. */
const UNPACED_BYTES = 256 * 1024 * 1024;

/**
 * The follower has overtaken the plan. A run that another promotion has overtaken must not retry,
 * as it would replace the options of the later run with its own.
 */
class OutdatedPlanError extends OvertakenError {}

interface Promoted {
  readonly manifest: Manifest;
  readonly plan: Plan;
}

/** Turns the copies of a standby into the topics of an ordinary restore, and completes that. */
export async function promote(
  deps: BackupDeps,
  options: RestoreOptions,
  onPlan: (plan: Plan) => Promise<void>,
): Promise<Promoted> {
  const { image } = await deps.cluster.snapshot();
  const lease = new MovingLease(leaseDeps(deps), `promotion of ${image.cluster!.clusterId}`);
  try {
    for (let attempt = 1; ; attempt++) {
      try {
        return await attemptPromotion(deps, options, lease, onPlan);
      } catch (error) {
        if (error instanceof DamageError || error instanceof RotatedKeyError)
          throw await withWayOut(deps.cluster, error, options);
        let isOutdated = error instanceof OutdatedPlanError;
        if (error instanceof BackupError || VarveError.is(error)) {
          // If another run has completed, this error is a symptom, and its advice may do damage.
          const now = await deps.cluster.snapshot().catch(() => undefined);
          if (now) checkUnfinished(now.image.standby!);
          isOutdated ||= error instanceof OvertakenError && now?.image.standby?.promotion === '';
        }
        if (!isOutdated || attempt === MAX_ATTEMPTS) throw error;
        deps.warn('the standby has changed meanwhile, so the plan is made again');
      }
    }
  } finally {
    await lease.stop();
  }
}

async function attemptPromotion(
  deps: BackupDeps,
  options: RestoreOptions,
  lease: MovingLease,
  onPlan: (plan: Plan) => Promise<void>,
): Promise<Promoted> {
  const { cluster, archive } = deps;
  const snapshot = await cluster.snapshot();
  const { image } = snapshot;
  const standby = image.standby!;
  checkUnfinished(standby);
  const id = await chooseBackup(deps, standby, options, lease);
  const all = await selectNewest(archive, await archive.someIds(id), {});
  const { manifest } = all;
  checkOriginal(standby, manifest);

  const matches = await matchCopies(deps, snapshot, wantedTopics(all, snapshot, options));
  const begun = withoutCopies(image);
  const topics = await mapLimited(matches, AT_A_TIME, (each) => withProgress(deps, begun, each));
  const warnings = [...promotionWarnings(image, manifest, matches, options)];
  if (id === standby.promotion)
    warnings.push(...newerBackupWarnings(standby, (await archive.someIds()).at(-1)!));
  const selection = { manifest, topics, warnings };
  const facts = await inspect(deps, options, { selection, withoutCopies });
  const decision = planRestore(facts);
  const bytes = facts.selection.topics.reduce((sum, topic) => sum + bytesLeft(topic), 0);
  const plan = { ...decision.plan, promotion: { bytes } };
  checkRights(facts, decision);
  await validate(cluster, { ...plan, topics: validatedTopics(matches, options, plan) });
  await onPlan(plan);
  if (options.isDryRun) return { manifest, plan };

  const current = (await cluster.snapshot()).image.standby!;
  if (current.promotion !== '' && current.revision !== standby.revision) throw new OvertakenError();
  const writer = new StandbyWriter(cluster, current);
  const filling = { ...deps, skipsUploadWait: bytes <= UNPACED_BYTES };
  // This stops the follower even if it has passed the plan, or it might pass the next one, too.
  const promotion = current.backup > id ? await chooseBackup(deps, current, options, lease) : id;
  await writer.change({ promotion });
  if (promotion !== id) throw new OutdatedPlanError();
  const taken = withoutCopies((await writer.snapshot()).image);
  await writer.change({}, configSteps(taken, plan.topics));
  const left = matches.flatMap(({ wanted }) => (topicByName(taken, wanted.name) ? [] : wanted));
  filling.archive = (await advance(filling, writer, manifest, left)).archive;
  await fillTopics(filling, facts, decision, (await writer.snapshot()).image);
  // Last, as no backup has the settings with which another run could undo this.
  await writer.change({}, excludedSteps((await writer.snapshot()).image, options));
  await writer.change({ isPromoted: true });
  await lease.moveTo([]);
  return { manifest, plan };
}

/** It also leases the standby's own backup, to fall back on when the follower has let go of it. */
async function chooseBackup(
  { archive }: BackupDeps,
  standby: Standby,
  { backup, isDryRun }: RestoreOptions,
  lease: MovingLease,
): Promise<string> {
  const id = backupToPromote(standby, (await archive.someIds()).at(-1)!, backup);
  if (isDryRun) return id;
  await lease.moveTo([standby.backup || id, id]);
  await lease.confirm(id);
  return id;
}

function checkUnfinished({ isPromoted, promotion }: Standby): void {
  if (isPromoted)
    throw new VarveError(
      'TOPIC_ALREADY_EXISTS',
      `the cluster was promoted with backup ${promotion} already, and nothing is changed; to restore again, use a new cluster, or --topic`,
    );
}

/** @param begun has the topics that an earlier run has taken over */
async function withProgress(
  { cluster, archive }: BackupDeps,
  begun: MetadataImage,
  { wanted, copy }: Match,
): Promise<SelectedTopic> {
  const topic = copy?.topic ?? topicByName(begun, wanted.name);
  if (!topic?.restore?.isRunning) return wanted;
  const ends = await logEndsOf(cluster, topic).catch((error: unknown) => {
    if (!(error instanceof StaleError)) throw error;
    throw new StaleError(
      `${error.message}; start the nodes that have it. If they are lost, run "varve topic delete ${topic.name}" on the standby, and promote again, which copies that topic from the backup`,
    );
  });
  // The plan counts the bytes from there on.
  const histories = await mapLimited([...wanted.histories.entries()], AT_A_TIME, ([at, history]) =>
    splitAt(archive, history, ends[at] ?? 0),
  );
  return {
    ...wanted,
    histories,
    present: { ends, replicationFactor: topic.partitions[0]!.replicas.length },
  };
}

function* promotionWarnings(
  image: MetadataImage,
  manifest: Manifest,
  matches: readonly Match[],
  { configs = {} }: RestoreOptions,
): Iterable<string> {
  const { backup } = image.standby!;
  const advice =
    backup && backup < manifest.id ? `; --backup ${backup} is older, and may be quicker` : '';
  for (const text of refillWarnings(matches)) yield text + advice;
  const dropped = matches.flatMap(({ wanted, copy }) =>
    [...(copy?.topic.configs ?? [])]
      .filter(([key, value]) => !Object.hasOwn(configs, key) && wanted.configs[key] !== value)
      .map(([key, value]) => `${key}=${value}`),
  );
  if (dropped.length > 0)
    yield `topics get the settings of the backup in place of ${nameList([...new Set(dropped)])}; if --follow had those as --config, repeat them here`;
  const absent: string[] = [];
  for (const copy of absentFrom(manifest, image)) {
    const { name, topicId } = copy.topic;
    if (!isExcluded(copy, manifest)) absent.push(name);
    else
      yield `topic ${asideName(name, topicId)} opens with the records that the standby had before the exclusion, without groups, queues or schedules; its retention then applies, unless you add --config retention.ms=-1`;
  }
  if (absent.length > 0)
    yield `the promotion removes ${nameList(absent)}, which this backup lacks; --topic then restores such a topic from the last backup that has it`;
}

/** A standby refuses to validate a new topic, so `--config` is tried on those that it has. */
function validatedTopics(
  matches: readonly Match[],
  { configs = {} }: RestoreOptions,
  { topics }: Plan,
): Plan['topics'] {
  const names = new Map(matches.map(({ wanted, copy }) => [wanted.name, copy?.topic.name]));
  return topics.flatMap((topic) => {
    const name = names.get(topic.name);
    if (name !== undefined) return { ...topic, name, changedConfigs: Object.keys(configs) };
    return topic.changedConfigs ? topic : [];
  });
}

/** The last files of a lost site, or its newest key, may not have reached the second site. */
async function withWayOut(cluster: Cluster, error: Error, options: RestoreOptions): Promise<Error> {
  const { backup, promotion } = (await cluster.snapshot()).image.standby!;
  if (['', promotion, options.backup].includes(backup)) return error;
  return new BackupError(
    `${error.message}, so the promotion has stopped; the standby has checked the files of an earlier backup, which --backup ${backup} promotes`,
  );
}

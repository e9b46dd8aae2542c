import { isDeepStrictEqual } from 'node:util';
import { mapLimited } from '../../../base/env/concurrency.ts';
import { nameList } from '../../../base/model/name-list.ts';
import { spanText, utcText } from '../../../base/model/quantities.ts';
import { DamageError } from '../../../base/object-store/store.ts';
import { VarveError } from '../../../client/errors.ts';
import { type MetadataImage, topicByName } from '../../../core/metadata/image.ts';
import { factorOf } from '../../../core/metadata/partition-health.ts';
import type { Standby } from '../../../core/metadata/standby.ts';
import type { Archive } from '../archive.ts';
import type { Snapshot } from '../cluster.ts';
import { type Cluster, isPassing, StaleError } from '../cluster.ts';
import type { BackupDeps } from '../copies.ts';
import { leaseDeps } from '../create.ts';
import { BackupError, RotatedKeyError } from '../errors.ts';
import type { Manifest } from '../manifest.ts';
import { ReadLeases } from '../read-leases.ts';
import { writeRecords } from '../restore/carry-out.ts';
import { checkConfirmed } from '../restore/confirmation.ts';
import { bytesLeft, logEndsOf } from '../restore/fill-partition.ts';
import { splitAt } from '../restore/history.ts';
import type { Facts } from '../restore/inspect-target.ts';
import { inspect } from '../restore/inspect-target.ts';
import type { RestoreOptions } from '../restore/options.ts';
import type { Decision } from '../restore/plan.ts';
import { type Plan, planRestore } from '../restore/plan.ts';
import { checkRights } from '../restore/rights.ts';
import { type SelectedTopic, selectNewest } from '../restore/selection.ts';
import { restoredConfigs } from '../restore/topic-configs.ts';
import { validate } from '../restore/validate.ts';
import { writeState } from '../restore/write-state.ts';
import { AT_A_TIME } from '../transfer.ts';
import { advance, refillWarnings } from './advance.ts';
import { withoutCopies } from './copy.ts';
import { KeptArchive } from './kept-archive.ts';
import type { WantedTopic } from './match.ts';
import { type Match, matchCopies, wantedTopics } from './match.ts';
import { prefetch, type Rest, readAll } from './prefetch.ts';
import {
  backupToPromote,
  checkNotPruned,
  checkOriginal,
  configsToPromote,
  fromStandbyAdvice,
  newerBackupWarnings,
} from './rules.ts';
import { OvertakenError, StandbyWriter } from './standby-writer.ts';
import { absentFrom, asideName, configSteps, isExcluded } from './steps.ts';

/** With so little left to copy, the service does not stay down for the sake of uploads. */
const UNPACED_BYTES = 256 * 1024 * 1024;

interface Promoted {
  readonly manifest: Manifest;
  readonly plan: Plan;
}

interface Planned extends Promoted {
  readonly standby: Standby;
  readonly facts: Facts;
  readonly decision: Decision;
  readonly topics: readonly WantedTopic[];
}

/** Turns the copies of a standby into the topics of an ordinary restore, and completes that. */
export async function promote(
  deps: BackupDeps,
  options: RestoreOptions,
  onPlan: (plan: Plan) => Promise<void>,
): Promise<Promoted> {
  const { cluster } = deps;
  const snapshot = await cluster.snapshot();
  const lease = new ReadLeases(
    leaseDeps(deps),
    `promotion of ${snapshot.image.cluster!.clusterId}`,
  );
  try {
    let planned = await planPromotion(deps, snapshot, options, lease);
    await onPlan(planned.plan);
    if (options.isDryRun) return planned;
    const writer = await stopFollower(deps, planned, options, lease);
    const { promotion, configs } = writer.state;
    if (promotion !== planned.manifest.id || !isDeepStrictEqual(configs, planned.standby.configs)) {
      deps.warn('the standby has changed meanwhile, so the plan is made again');
      planned = await planPromotion(deps, await writer.snapshot(), options, lease);
      await onPlan(planned.plan);
    }
    await completePromotion(deps, writer, planned);
    await lease.keepOnly([]);
    return planned;
  } catch (error) {
    if (error instanceof DamageError || error instanceof RotatedKeyError)
      throw await withWayOut(cluster, error, options);
    if (error instanceof BackupError || VarveError.is(error)) {
      // If another run has completed, this error is a symptom, and its advice may do damage.
      const now = await cluster.snapshot().catch(() => undefined);
      if (now) checkUnfinished(now.image.standby!);
    }
    throw error;
  } finally {
    await lease.stop();
  }
}

/** Changes nothing in the cluster, so the follower goes on after a refusal. */
async function planPromotion(
  deps: BackupDeps,
  snapshot: Snapshot,
  given: RestoreOptions,
  lease: ReadLeases,
): Promise<Planned> {
  const { cluster, archive } = deps;
  const { image } = snapshot;
  const standby = image.standby!;
  checkUnfinished(standby);
  const options = { ...given, configs: configsToPromote(standby, given.configs) };
  const id = await chooseBackup(deps, standby, options, lease);
  const all = await selectNewest(archive, await archive.someIds(id), {});
  const { manifest } = all;
  checkOriginal(standby, manifest);

  const matches = await matchCopies(deps, snapshot, wantedTopics(all, snapshot, options));
  const begun = withoutCopies(image);
  const topics = await mapLimited(matches, AT_A_TIME, (each) => withProgress(deps, begun, each));
  const warnings = [...promotionWarnings(image, manifest, matches, given)];
  if (options.isFromStandby) {
    // The follower must not be stopped for a promotion that cannot end.
    await readAll(
      deps,
      topics.flatMap((topic) =>
        topic.histories.map(
          (history, at): Rest => ({
            history,
            isWanted: ({ to }) => to > (topic.present?.ends[at] ?? 0),
          }),
        ),
      ),
    );
    const ageMs = Math.max(0, cluster.env.clock.wallMs() - manifest.timeMs);
    warnings.push(
      `the standby opens as the original was at ${utcText(manifest.timeMs)}, ${spanText(ageMs)} ago; what later backups have is left out for good`,
    );
  }
  if (id === standby.promotion)
    warnings.push(...newerBackupWarnings(standby, (await archive.someIds()).at(-1)!));
  const renamed = absentFrom(manifest, image).flatMap(({ originalId, topic }) =>
    (manifest.excluded ?? [])
      .filter(({ topicId }) => topicId === originalId)
      .map(({ name }) => ({ from: name, to: asideName(topic.name, topic.topicId) })),
  );
  const selection = { manifest, topics, renamed, warnings };
  const facts = await inspect(deps, options, { selection, withoutCopies });
  const decision = planRestore(facts);
  const bytes = facts.selection.topics.reduce((sum, topic) => sum + bytesLeft(topic), 0);
  const plan = { ...decision.plan, promotion: { bytes } };
  checkRights(facts, decision);
  await validate(cluster, { ...plan, topics: validatedTopics(matches, options, plan) });
  checkConfirmed(facts);
  const wanted = matches.map(({ wanted }) => ({
    ...wanted,
    configs: restoredConfigs(facts, wanted).configs,
  }));
  return { manifest, plan, standby, facts, decision, topics: wanted };
}

/** Stores the promotion's backup, which is a newer one if the follower has passed the plan. */
async function stopFollower(
  deps: BackupDeps,
  { standby, manifest: { id } }: Planned,
  options: RestoreOptions,
  lease: ReadLeases,
): Promise<StandbyWriter> {
  for (;;) {
    const now = (await deps.cluster.snapshot()).image.standby!;
    // Taking over from a later promotion would replace its options.
    if (now.promotion !== '' && now.revision !== standby.revision) throw new OvertakenError();
    const promotion = now.backup > id ? await chooseBackup(deps, now, options, lease) : id;
    const writer = new StandbyWriter(deps.cluster, now);
    try {
      await writer.change({ promotion });
      return writer;
    } catch (error) {
      if (!(error instanceof OvertakenError) || now.isPromoted) throw error;
    }
  }
}

async function completePromotion(
  deps: BackupDeps,
  writer: StandbyWriter,
  { manifest, plan, facts, decision, topics }: Planned,
): Promise<void> {
  const filling = { ...deps, skipsUploadWait: plan.promotion!.bytes <= UNPACED_BYTES };
  const taken = withoutCopies((await writer.snapshot()).image);
  await writer.change({}, configSteps(taken, plan.topics));
  const left = topics.filter(({ name }) => topicByName(taken, name) === undefined);
  const stage = async (rests: readonly Rest[]): Promise<Archive> => {
    if (facts.options.isFromStandby) return deps.archive;
    const archive = await prefetch(deps, rests);
    if (manifest.id !== writer.state.backup)
      await keepIfPossible({ ...deps, archive }, writer, manifest, rests);
    return archive;
  };
  filling.archive = (await advance(filling, writer, manifest, left, stage)).archive;
  await writeRecords(filling, await writeState(filling, facts, decision));
  await writer.change({ isPromoted: true });
}

/** So that another run can complete this promotion without its backup. */
async function keepIfPossible(
  deps: BackupDeps,
  writer: StandbyWriter,
  manifest: Manifest,
  rests: readonly Rest[],
): Promise<void> {
  try {
    await (await KeptArchive.of(deps, writer)).keep(manifest, rests);
  } catch (error) {
    if (error instanceof OvertakenError || !(isPassing(error) || VarveError.is(error))) throw error;
    deps.warn(`if this promotion is interrupted, it needs its backup: ${(error as Error).message}`);
  }
}

/** It also leases the standby's own backup, to fall back on when the follower has let go of it. */
async function chooseBackup(
  { archive, cluster }: BackupDeps,
  standby: Standby,
  { backup, isDryRun }: RestoreOptions,
  lease: ReadLeases,
): Promise<string> {
  const ids = await archive.someIds().catch((error: Error) => {
    if (standby.backup === '' || error instanceof RotatedKeyError || cluster.signal?.aborted)
      throw error;
    throw new BackupError(
      `${error.message}. If the backups are lost, ${fromStandbyAdvice(standby)}`,
      { cause: error },
    );
  });
  checkNotPruned(standby, ids, backup);
  const id = backupToPromote(standby, ids.at(-1)!, backup);
  if (isDryRun) return id;
  await lease.keepOnly([standby.backup || id, id]);
  if ((await archive.ids()).at(-1) !== id) await lease.waitForPrune();
  return id;
}

export function checkUnfinished({ isPromoted, promotion }: Standby): void {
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
    present: { ends, replicationFactor: factorOf(topic) },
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
  const kept = Object.entries(image.standby!.configs).filter(
    ([key]) => !Object.hasOwn(configs, key),
  );
  if (kept.length > 0)
    yield `all topics keep ${nameList(kept.map((each) => each.join('=')))} from --follow, unless --config gives another value, or none as in --config ${kept[0]![0]}=`;
  const absent: string[] = [];
  for (const copy of absentFrom(manifest, image)) {
    const { name, topicId } = copy.topic;
    if (!isExcluded(copy, manifest)) absent.push(name);
    else
      yield `topic ${asideName(name, topicId)} opens with the records that the standby had before the exclusion, without groups, queues or schedules; it keeps them until you give it a retention`;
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

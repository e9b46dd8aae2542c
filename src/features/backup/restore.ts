import { argumentError } from '../../client/errors.ts';
import { hasReservedPrefix, type MetadataImage } from '../../core/metadata/image.ts';
import { type BackupDeps, leaseDeps } from './create.ts';
import { BackupError } from './errors.ts';
import type { Manifest } from './manifest.ts';
import { whileReading } from './read-leases.ts';
import { carryOut } from './restore/carry-out.ts';
import { checkConfirmed } from './restore/confirmation.ts';
import { inspect } from './restore/inspect-target.ts';
import type { RestoreOptions } from './restore/options.ts';
import { type Plan, planRestore } from './restore/plan.ts';
import { checkRights } from './restore/rights.ts';
import { validate } from './restore/validate.ts';
import type { StateDeps } from './restore/write-schedules.ts';
import { keptBackup } from './standby/kept-archive.ts';
import { checkUnfinished, promote } from './standby/promote.ts';
import { refuseStandby } from './standby/rules.ts';

export type { Plan, RestoreOptions };

export interface Restored {
  readonly manifest: Manifest;
  readonly plan: Plan;
  /** The names of the topics that this run has opened. */
  readonly topics: readonly string[];
  /** A text for each scheduled record that the cluster has refused. Any makes the restore fail. */
  readonly leftOut: readonly string[];
}

/** @param onPlan gets the checked plan, before the first change */
export async function restoreBackup(
  deps: BackupDeps,
  options: RestoreOptions,
  onPlan?: (plan: Plan) => Promise<void>,
): Promise<Restored> {
  if (options.as !== undefined && hasReservedPrefix(options.as))
    throw argumentError(`--as ${options.as}: names that begin with __ belong to the brokers`);
  const show = async (plan: Plan): Promise<void> => {
    await onPlan?.(plan);
    for (const text of plan.warnings) deps.warn(text);
  };
  const { image } = await deps.cluster.snapshot();
  if (options.promotes && image.standby === undefined) throw noStandby();
  if (!options.promotes) refuseStandby(image);
  const leftOut = new Set<string>();
  const own: StateDeps = { ...deps, onLeftOut: (text) => void leftOut.add(text) };
  const { manifest, plan } =
    options.topic === undefined && image.standby !== undefined
      ? await promote(own, options, show)
      : await restore(own, image, options, show);
  const topics = options.isDryRun ? [] : plan.topics.map(({ name }) => name);
  return { manifest, plan, topics, leftOut: [...leftOut] };
}

/** Promotes a standby with the files that it keeps itself. */
export async function promoteFromStandby(
  deps: Omit<BackupDeps, 'archive'>,
  options: RestoreOptions,
  onPlan?: (plan: Plan) => Promise<void>,
): Promise<Restored> {
  const { image } = await deps.cluster.snapshot();
  if (image.standby === undefined) throw noStandby();
  checkUnfinished(image.standby);
  const archive = await keptBackup(deps, image);
  const { backup } = image.standby;
  return await restoreBackup(
    { ...deps, archive },
    { ...options, backup, isFromStandby: true, promotes: true },
    onPlan,
  );
}

const noStandby = (): Error =>
  new BackupError(
    'this cluster is no standby; connect to the standby, or restore from a SOURCE without --promote',
  );

async function restore(
  deps: BackupDeps,
  image: MetadataImage,
  options: RestoreOptions,
  onPlan: (plan: Plan) => Promise<void>,
): Promise<Pick<Restored, 'manifest' | 'plan'>> {
  const { clusterId } = image.cluster!;
  const holder = [clusterId, options.as ?? options.topic].join();
  return await whileReading(
    leaseDeps(deps),
    async (keepOnly) => {
      const facts = await inspect(deps, options);
      const decision = planRestore(facts);
      const { plan } = decision;
      checkRights(facts, decision);
      await validate(deps.cluster, plan);
      checkConfirmed(facts);
      await onPlan(plan);
      const { manifest, around } = facts.selection;
      if (options.isDryRun) return { manifest, plan };
      const ids = [manifest, around?.before, around?.after].flatMap((each) => each?.id ?? []);
      await keepOnly(ids);
      await carryOut(deps, facts, decision);
      return { manifest, plan };
    },
    holder,
  );
}

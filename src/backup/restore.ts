import { argumentError } from '../client/errors.ts';
import { isInternalTopic } from '../metadata/image.ts';
import type { BackupParts } from './create.ts';
import type { Manifest } from './manifest.ts';
import { carryOut } from './restore/carry-out.ts';
import type { RestoreOptions } from './restore/options.ts';
import { type Plan, planRestore } from './restore/plan.ts';
import { checkRights } from './restore/rights.ts';
import { survey } from './restore/survey.ts';
import { validate } from './restore/validate.ts';

export type { Plan, RestoreOptions };

export interface Restored {
  readonly manifest: Manifest;
  readonly plan: Plan;
  /** The names of the topics that this run has opened. */
  readonly topics: readonly string[];
}

/** @param onPlan gets the checked plan, before the first change */
export async function restoreBackup(
  parts: BackupParts,
  options: RestoreOptions,
  onPlan?: (plan: Plan) => Promise<void>,
): Promise<Restored> {
  if (options.as !== undefined && isInternalTopic(options.as))
    throw argumentError(`--as ${options.as}: names that begin with __ belong to the brokers`);
  const facts = await survey(parts, options);
  const decision = planRestore(facts);
  const { plan } = decision;
  checkRights(facts, decision);
  await validate(parts.cluster, plan);
  await onPlan?.(plan);
  for (const text of plan.warnings) parts.warn(text);
  if (!options.isDryRun) await carryOut(parts, facts, decision);
  const topics = options.isDryRun ? [] : plan.topics.map(({ name }) => name);
  return { manifest: facts.selection.manifest, plan, topics };
}

import type { Admin } from '../../../../src/client/main.ts';
import { prepare } from '../../../../src/tools/apply/prepare.ts';
import { parseDeclarations } from '../../../../src/tools/apply/read-file.ts';
import { stepText } from '../../../../src/tools/apply/steps.ts';

/** Applies a file, or only its first steps, and returns the plan. */
export async function apply(admin: Admin, text: string, prune = false, stopAfter?: number) {
  const { run, ...plan } = await prepare(
    { admin, nowMs: 0 },
    parseDeclarations('f', Buffer.from(text)),
    prune,
  );
  for (const step of plan.steps.slice(0, stopAfter)) await run(step);
  return { ...plan, steps: plan.steps.map(stepText) };
}

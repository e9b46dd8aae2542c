import { type Action, type Problem, stepText } from '../../base/model/problems.ts';

/** What helps each node that runs, but is kept out of the cluster. Starting it would not. */
export type Remedies = ReadonlyMap<number, Action['kind']>;

export function remediesOf(reported: readonly Problem[]): Remedies {
  const remedies = new Map<number, Action['kind']>();
  for (const { kind, nodeIds, action } of reported) {
    if (kind === 'handshake-failed') for (const id of nodeIds) remedies.set(id, 'mend-tls');
    if (action?.kind === 'mount' || action?.kind === 'refill')
      for (const id of action.nodeIds) remedies.set(id, action.kind);
  }
  return remedies;
}

/** Whether only certificates keep these nodes out, so that nothing has to be given up. */
const areCutOff = (ids: readonly number[], remedies: Remedies): boolean =>
  ids.length > 0 && ids.every((id) => remedies.get(id) === 'mend-tls');

/** The steps that bring nodes back, in words. */
export const returnSteps = (ids: readonly number[], remedies: Remedies): string[] =>
  Array.from(
    Map.groupBy(ids, (id) => remedies.get(id) ?? 'start'),
    ([kind, nodeIds]) => stepText({ kind, nodeIds }),
  );

/** Makes the final text of a problem's action. */
export function worded({ action, ...found }: Problem, remedies: Remedies): Problem {
  if (action?.kind !== 'start') return found;
  const { nodeIds, otherwise } = action;
  const rest = !otherwise || areCutOff(nodeIds, remedies) ? [] : [otherwise];
  return { ...found, nextStep: [...returnSteps(nodeIds, remedies), ...rest].join('; ') };
}

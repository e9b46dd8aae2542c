import { nameList } from '../../../base/model/name-list.ts';
import { lossOfProtection, newReaders } from '../../../core/access/new-readers.ts';
import type { Facts } from './inspect-target.ts';
import { doubtOfAccessFile } from './plan-access.ts';
import { denialsIn, withAcls } from './saved-access.ts';

/** The ways in which the cluster would be more open than the original. */
export const exposuresOf = (facts: Facts): string[] =>
  [exposureOf(facts), doubtOfAccessFile(facts), ...renamedExposures(facts)].filter(
    (text) => text !== undefined,
  );

/** A promotion opens the copy of an excluded topic under another name, which its denials miss. */
function renamedExposures({ selection, cluster, original }: Facts): string[] {
  const { mode, access } = original;
  if (mode !== 'enforce' || access === undefined) return [];
  const after = withAcls(access, denialsIn(cluster.image.access));
  return (selection.renamed ?? []).flatMap(({ from, to }) => {
    const readers = newReaders({ access, name: from }, { access: after, name: to });
    const loss = `${nameList(readers)} could read ${to}, and could not read ${from}. First give ${to} the denials that it needs`;
    return readers.length > 0 ? loss : [];
  });
}

/** Says who could read one restored topic, and could not read its original. */
function exposureOf({ options, selection, cluster, original }: Facts): string | undefined {
  const [topic] = selection.topics;
  // The restore of a whole cluster brings the mode and the ACLs along.
  if (options.topic === undefined || topic === undefined) return undefined;
  const wasEnforced = original.mode === 'enforce';
  if (cluster.accessMode !== 'enforce')
    return wasEnforced && !options.keepsAccessMode
      ? `the original enforced rights, and this cluster has access.mode=${cluster.accessMode}, so anybody could read the restored records. First set access.mode=enforce here`
      : undefined;
  const { access } = cluster.image;
  const saved = wasEnforced ? original.access : undefined;
  // In its own cluster, a right that was granted since was meant for these records.
  const isOwn = selection.manifest.clusterId === cluster.image.cluster?.clusterId;
  const before = saved && (isOwn ? withAcls(access, denialsIn(saved)) : saved);
  const [from, to] = [topic.backup.name, topic.name];
  const readers = newReaders({ access: before ?? access, name: from }, { access, name: to });
  return readers.length === 0 ? undefined : lossOfProtection(readers, from, to);
}

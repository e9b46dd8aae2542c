import { nameList } from '../../../base/model/name-list.ts';
import { type Problem, problem } from '../../../base/model/problems.ts';
import { listedBrokers, type MetadataImage } from '../../metadata/image.ts';

/** A destination is given up once others have had all backups for so long. */
const GIVEN_UP_MS = 8 * 86_400_000;

/**
 * Only the first broker reports it, as all know the same.
 *
 * @param showsNames whether the caller may know where the backups are
 */
export function expiringBackups(
  image: MetadataImage,
  nodeId: number,
  showsNames: boolean,
): Problem[] {
  const { backupDestinations = [], backupMs = 0 } = image;
  const locations = backupDestinations
    .filter(({ expires, timeMs }) => expires && backupMs - timeMs < GIVEN_UP_MS)
    .map(({ location }) => location);
  if (locations.length === 0 || listedBrokers(image)[0]?.nodeId !== nodeId) return [];
  return [
    problem('backup-expiring', {
      cause: `a lifecycle rule deletes files that even the newest backup needs${showsNames ? `, in ${nameList(locations)}` : ''}`,
      nextStep: 'remove the rule, make another backup, and free space with "varve backup prune"',
    }),
  ];
}

import { ApiError } from '../../../base/model/errors.ts';
import { MAX_LISTED } from '../../../base/rpc/api/schedule-service.ts';
import { notToldByLeader } from '../../../core/broker/use-cases/add-partitions.ts';
import { activeStandby, type TopicImage } from '../../../core/metadata/image.ts';
import type { FeatureContext } from '../../feature-services.ts';

/** The search for a scheduled record with a key ends after so many pages. */
const MAX_PAGES = 10;

/** A record keeps its partition if its client has chosen that, or it is from below level 9. */
export async function strandedSchedules(
  { metadata, schedules }: FeatureContext,
  { name: topic }: TopicImage,
): Promise<string[]> {
  if (activeStandby(metadata.image)) return [];
  let cursor = '';
  for (let pages = 0; pages < MAX_PAGES; pages++) {
    const page = await schedules
      .list({ topic, id: '', limit: MAX_LISTED, cursor })
      .catch((error) => {
        throw error instanceof ApiError ? notToldByLeader(`${topic} has scheduled records`) : error;
      });
    if (page.schedules.some(({ key, followsKey }) => key && !followsKey)) break;
    if (page.cursor === '') return [];
    ({ cursor } = page);
  }
  return [
    'scheduled records with these keys and a fixed partition would still arrive in the old ones; cancel them first, and schedule them again afterwards',
  ];
}

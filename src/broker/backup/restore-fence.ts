import type { MetadataImage } from '../../metadata/image.ts';
import { ApiError, Errors } from '../../model/errors.ts';
import type { TopicId } from '../../model/ids.ts';

/**
 * A restore that hung may continue after another run has opened its topics. Its offsets and
 * scheduled records would then undo what clients have done since.
 *
 * @throws ApiError
 */
export function checkRestoreUnfinished(image: MetadataImage, topicId: string | undefined): void {
  const topic = image.topics.get(topicId as TopicId);
  if (topic?.restore?.isRunning === false)
    throw new ApiError(
      Errors.INVALID_REQUEST,
      `another run has completed the restore of topic ${topic.name}, so this one is not needed`,
    );
}

import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import { activeStandby, COORDINATOR_TOPICS, type MetadataImage } from '../../metadata/image.ts';
import { STANDBY_ADVICE } from '../../metadata/standby.ts';
import type { Need } from './rights.ts';

/**
 * A standby refuses changes that would block its promotion, or that the promotion would overwrite.
 * The rule goes by the rights that a call needs, so it also covers a new use case. Closed topics
 * refuse reads and writes themselves, and the controller refuses new ones.
 */
export function standbyRefusal(image: MetadataImage, need: Need): Refusal | undefined {
  if (activeStandby(image) === undefined || need.isAllowedOnStandby) return undefined;
  const { resource, operation, name } = need;
  if (resource === 'group' && !operation.startsWith('Describe'))
    return refuse(
      // Consumers and workers retry this error, and so wait for the promotion.
      operation === 'Read' ? 'COORDINATOR_LOAD_IN_PROGRESS' : 'POLICY_VIOLATION',
      `this cluster is a standby, so it serves no groups or queues; ${STANDBY_ADVICE}`,
    );
  if (resource === 'topic' && operation.startsWith('Alter') && !COORDINATOR_TOPICS.has(name))
    return refuse(
      'POLICY_VIOLATION',
      `this cluster is a standby, so its topics follow the original; ${STANDBY_ADVICE}`,
    );
  return undefined;
}

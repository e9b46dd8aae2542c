import { type Refusal, refuse } from '../../../base/model/refusal.ts';
import { activeStandby, COORDINATOR_TOPICS, type MetadataImage } from '../../metadata/image.ts';
import { STANDBY_ADVICE } from '../../metadata/standby.ts';

/** An application that reaches a standby must leave nothing there that would block its promotion. */
export function checkNoStandby(
  image: MetadataImage,
  kind: 'topic' | 'queue',
  name: string,
): Refusal | null {
  if (activeStandby(image) === undefined) return null;
  if (kind === 'topic' && COORDINATOR_TOPICS.has(name)) return null;
  return refuse(
    'POLICY_VIOLATION',
    `this cluster is a standby, so it cannot create a ${kind}; ${STANDBY_ADVICE}`,
  );
}

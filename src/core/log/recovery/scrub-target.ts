import type { InspectionRange } from '../format/segment-inspection.ts';
import type { LogState } from '../log-state.ts';

/** The durable part of a segment. */
export interface ScrubTarget {
  readonly path: string;
  readonly range: InspectionRange;
  /**
   * False if the log was truncated or the segment deleted since. What was read then means nothing.
   */
  readonly isCurrent: () => boolean;
  /** Reports that durable records are missing or damaged. */
  readonly damaged: () => void;
}

/** The durable part of a log, segment by segment. */
export function scrubTargets(state: LogState): ScrubTarget[] {
  const { durable, generation, epochs } = state;
  if (durable === null) return [];
  const targets: ScrubTarget[] = [];
  for (const segment of state.segments) {
    const { baseOffset: nextOffset } = segment;
    if (nextOffset > durable.segmentBase) break;
    if (segment.isSwapping) continue;
    const isLast = nextOffset === durable.segmentBase;
    const to = isLast ? durable.position : segment.sizeInBytes;
    const endOffset = isLast ? durable.endOffset : segment.endOffset;
    targets.push({
      path: segment.path('.log'),
      range: { from: 0, to, nextOffset, endOffset, epochs },
      isCurrent: () => state.generation === generation && state.segments.includes(segment),
      damaged: () => {
        state.isDamaged = true;
      },
    });
  }
  return targets;
}

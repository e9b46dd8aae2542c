import type { Clock } from './ports.ts';
import { realTime } from './real-time.ts';

/**
 * The clocks of the operating system. A test that fakes `Date` sets the wall clock, and so the
 * timestamps.
 */
export class NodeClock implements Clock {
  monotonicMs(): number {
    return realTime.monotonicMs();
  }

  wallMs(): number {
    return Date.now();
  }
}

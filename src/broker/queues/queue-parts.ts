import type { Clock, Random, Timers } from '../../env/ports.ts';
import type { QueueStateService } from '../../rpc/generated/varve/internal/v1/queue_state.ts';
import type { Background } from '../../telemetry/background.ts';
import type { Logger } from '../../telemetry/logger.ts';
import type { Counter } from '../../telemetry/metrics.ts';

/** What the queues of a broker work with. */
export interface QueueParts {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly background: Background;
  readonly outcomes: { readonly [outcome in 'accepted' | 'failed' | 'dead' | 'deleted']: Counter };
  /** The broker that stores the state of a queue. Rejects with `ApiError`. */
  coordinatorOf(queueId: number): Promise<QueueStateService>;
  /** Appends a batch to the partition that `spread` chooses, and waits for its replicas. Rejects with `ApiError`. */
  appendDeadLetters(topic: string, spread: number, records: Uint8Array): Promise<void>;
}

import type { Clock } from '../../../base/env/ports.ts';
import { Errors, errorByCode, type ProtocolError } from '../../../base/model/errors.ts';
import { partitionName, type TopicPartition } from '../../../base/model/ids.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';

/**
 * The least time between two lines for one kind of request and error, so that no client can fill
 * the disk.
 */
const LINE_INTERVAL_MS = 10_000;
/** A line holds at most this much of a client's text. */
const MAX_TEXT = 500;

/** Steps of the protocol that a client handles by itself. */
const ROUTINE: ReadonlySet<ProtocolError> = new Set([
  Errors.NONE,
  Errors.NOT_LEADER_OR_FOLLOWER,
  Errors.LEADER_NOT_AVAILABLE,
  Errors.FENCED_LEADER_EPOCH,
  Errors.UNKNOWN_LEADER_EPOCH,
  Errors.NOT_COORDINATOR,
  Errors.COORDINATOR_LOAD_IN_PROGRESS,
  Errors.REBALANCE_IN_PROGRESS,
  Errors.MEMBER_ID_REQUIRED,
  Errors.CONCURRENT_TRANSACTIONS,
  Errors.UNSTABLE_OFFSET_COMMIT,
]);

/** A request, or one item of it, that was answered with an error. */
export interface Refused {
  readonly error: ProtocolError;
  readonly detail?: string | undefined;
  /** The topic, group or resource. */
  readonly subject?: string | undefined;
}

/**
 * Logs what the broker refuses. Many clients swallow errors, so the operator would never learn of
 * them.
 */
export class RefusalLog {
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** By request and error. Both come from fixed tables, so this map is bounded. */
  readonly #kinds = new Map<string, { nextLineMs: number; count: number }>();

  constructor(clock: Clock, logger: Logger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** @param request the name of an API, never text from a client */
  note(request: string, { error, detail, subject }: Refused, client?: string): void {
    if (ROUTINE.has(error)) return;
    const key = `${request} ${error.name}`;
    const kind = this.#kinds.get(key) ?? { nextLineMs: 0, count: 0 };
    this.#kinds.set(key, kind);
    kind.count++;
    const nowMs = this.#clock.monotonicMs();
    if (nowMs < kind.nextLineMs) return;
    const fields = {
      request,
      error: error.name,
      detail: (detail || error.message).slice(0, MAX_TEXT),
      subject: subject?.slice(0, MAX_TEXT),
      client: client?.slice(0, MAX_TEXT),
    };
    this.#logger.info({ ...fields, count: kind.count }, 'a request was refused');
    kind.count = 0;
    kind.nextLineMs = nowMs + LINE_INTERVAL_MS;
  }

  /** Notes the outcome for one partition of a request that carries records. */
  notePartition(request: string, { error, detail }: Refused, of: TopicPartition): void {
    if (error !== Errors.NONE) this.note(request, { error, detail, subject: partitionName(of) });
  }

  /** Notes the first refusal in a response of either protocol. */
  noteResponse(request: string, response: object, client: string): void {
    const refused = firstRefusal(response, undefined);
    if (refused !== undefined) this.note(request, refused, client);
  }
}

/** The fields by which a part of a response names its subject and its error. */
interface Part {
  readonly name?: string | null;
  readonly topic?: string;
  readonly resourceName?: string;
  readonly groupId?: string;
  readonly transactionalId?: string | null;
  readonly errorCode?: number;
  readonly errorMessage?: string | null;
  readonly error?: { readonly code: number; readonly message: string };
}

function firstRefusal(part: Part, outer: string | undefined): Refused | undefined {
  const subject =
    part.name ?? part.topic ?? part.resourceName ?? part.groupId ?? part.transactionalId ?? outer;
  const error = errorByCode(part.errorCode ?? part.error?.code ?? 0);
  if (!ROUTINE.has(error))
    return { error, subject, detail: part.errorMessage ?? part.error?.message };
  for (const items of Object.values(part)) {
    if (!Array.isArray(items)) continue;
    for (const item of items) {
      if (typeof item !== 'object' || item === null || item instanceof Uint8Array) break;
      const refused = firstRefusal(item, subject);
      if (refused !== undefined) return refused;
    }
  }
  return undefined;
}

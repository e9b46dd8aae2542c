import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { ProducerId } from '../../../base/model/ids.ts';
import type { Refusal } from '../../../base/model/refusal.ts';
import type {
  EnlistedPartition,
  EnlistRequest,
  EnlistResponse,
} from '../../../base/rpc/generated/varve/internal/v1/transaction_peer.ts';
import type { Background } from '../../../base/telemetry/background.ts';
import type { Partition } from '../../replication/partition.ts';
import type { ProducerEpoch } from '../../transaction/transaction-state.ts';
import { compareLastMarker } from './marker-writer.ts';

/** How a request takes part in a transaction. */
export interface TransactionTerms {
  readonly transactionalId: string;
  /**
   * In the second protocol a write adds its partition to the transaction. In the first the client
   * has done that.
   */
  readonly adds: boolean;
}

export type TransactionClaim = TransactionTerms & ProducerEpoch;

/**
 * Must append in the same turn if there is no refusal. A retriable refusal means that nothing is
 * known yet.
 */
export type Proceed = (refusal: Refusal | null) => void;

interface Write {
  readonly claim: TransactionClaim;
  readonly proceed: Proceed;
}

/**
 * More void responses than this come from a coordinator that has been deposed. The client then
 * tries again.
 */
const MAX_REQUESTS = 3;

/**
 * Lets a transactional write into a partition only if a marker will follow it. Otherwise it would
 * hold the readers of committed records back for ever. So the first write of a transaction waits
 * for the word of the coordinator, and the producer's later writes wait behind it, in order.
 */
export class TransactionGate {
  readonly #enlist: (request: EnlistRequest) => Promise<EnlistResponse>;
  readonly #background: Background;
  readonly #waiting = new WeakMap<Partition, Map<ProducerId, Write[]>>();
  /** The requests that have not left yet. The partitions of one request share one. */
  readonly #gathered = new Map<
    string,
    { readonly partitions: EnlistedPartition[]; readonly response: Promise<EnlistResponse> }
  >();

  constructor(enlist: (request: EnlistRequest) => Promise<EnlistResponse>, background: Background) {
    this.#enlist = enlist;
    this.#background = background;
  }

  /** Calls `proceed` once; at once if the transaction is open in the partition. */
  admit(partition: Partition, claim: TransactionClaim, proceed: Proceed): void {
    const { producerId } = claim;
    const byProducer = this.#waiting.get(partition) ?? new Map<ProducerId, Write[]>();
    const line = byProducer.get(producerId);
    if (line !== undefined) line.push({ claim, proceed });
    else if (isOpen(partition, claim)) proceed(null);
    else {
      const writes = [{ claim, proceed }];
      this.#waiting.set(partition, byProducer.set(producerId, writes));
      this.#background(
        'admit a transaction',
        this.#serve(partition, writes, () => byProducer.delete(producerId)),
      );
    }
  }

  async #serve(partition: Partition, line: Write[], onEmpty: () => void): Promise<void> {
    try {
      for (let requests = 1; line.length > 0;) {
        const { claim } = line[0]!;
        let refusal: Refusal | null = null;
        if (!isOpen(partition, claim)) {
          const { leader } = partition;
          const response = await this.#ask(partition, claim);
          // Meanwhile the transaction may have ended here, or under another leader.
          refusal = judge(partition, leader, claim, response);
          if (refusal === VOID && requests++ < MAX_REQUESTS) continue;
          // A deposed leader has missed markers, and must not end a good transaction for that.
          if (refusal === OLDER && !(await partition.isCurrent())) refusal = VOID;
        }
        requests = 1;
        // The writes behind a refused one must not overtake its repetition.
        do line.shift()!.proceed(refusal);
        while (refusal !== null && isSame(claim, line[0]?.claim));
        const { producerId, transactionalId } = claim;
        if (refusal === null) partition.log.producers.note(producerId, { transactionalId });
      }
    } finally {
      onEmpty();
      // Only an unexpected error leaves some.
      for (const { proceed } of line) proceed(UNEXPECTED);
    }
  }

  async #ask(partition: Partition, claim: TransactionClaim): Promise<EnlistResponse | Refusal> {
    const { transactionalId, producerId, producerEpoch, adds } = claim;
    const key = `${producerId} ${producerEpoch} ${adds} ${transactionalId}`;
    let request = this.#gathered.get(key);
    if (request === undefined) {
      const partitions: EnlistedPartition[] = [];
      const response = Promise.resolve().then(() => {
        this.#gathered.delete(key);
        return this.#enlist({ transactionalId, producerId, producerEpoch, adds, partitions });
      });
      request = { partitions, response };
      this.#gathered.set(key, request);
    }
    request.partitions.push({ ...partition.topicPartition, topicId: partition.topicId });
    try {
      return await request.response;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      return { error: error.error, detail: error.message };
    }
  }
}

/**
 * The caller's right is for the transactional id, so only that id may add to the open transaction.
 */
const isOpen = (
  { log }: Partition,
  { producerId, producerEpoch, transactionalId }: TransactionClaim,
): boolean =>
  log.openTransaction(producerId)?.producerEpoch === producerEpoch &&
  log.producer(producerId)?.transactionalId === transactionalId;

const isSame = (a: TransactionClaim, b: TransactionClaim | undefined): boolean =>
  a.producerEpoch === b?.producerEpoch && a.transactionalId === b.transactionalId;

function judge(
  partition: Partition,
  askedAs: Partition['leader'],
  { producerId, producerEpoch }: ProducerEpoch,
  response: EnlistResponse | Refusal,
): Refusal | null {
  if ('error' in response) return response;
  const { leader, log } = partition;
  if (leader !== askedAs || compareLastMarker(log.producer(producerId), response) >= 0) return VOID;
  const open = log.openTransaction(producerId);
  return open === undefined || open.producerEpoch === producerEpoch ? null : OLDER;
}

/**
 * One marker would end both transactions with the same outcome. It happens after the loss of a
 * marker or a decision.
 */
const OLDER: Refusal = {
  error: Errors.TRANSACTION_ABORTABLE,
  detail:
    'an earlier transaction of this producer is still open in the partition; the abort ends it, too',
};

const VOID: Refusal = {
  error: Errors.COORDINATOR_NOT_AVAILABLE,
  detail: 'the leader or the transaction coordinator is out of date',
};

const UNEXPECTED: Refusal = {
  error: Errors.UNKNOWN_SERVER_ERROR,
  detail: Errors.UNKNOWN_SERVER_ERROR.message,
};

import { delay } from '../../../src/base/env/abortable.ts';
import { ApiError, Errors, type ProtocolError } from '../../../src/base/model/errors.ts';
import { BatchBuilder } from '../../../src/core/records/batch-builder.ts';
import type { ProducerEpoch } from '../../../src/core/transaction/transaction-state.ts';
import { sleep } from '../actors/scene.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import type { SimulatedRandom } from '../env/simulated-random.ts';
import type { BrokerCalls, Call, Response } from './broker-calls.ts';
import {
  LEDGER,
  LEDGER_PARTITIONS,
  ROLLING,
  type SentTransaction,
  TABLE,
  type TransactionHistory,
  type Write,
} from './transaction-history.ts';

export interface Stage {
  readonly world: ClusterWorld;
  readonly calls: BrokerCalls;
  readonly history: TransactionHistory;
}

const INPUT = { topic: LEDGER, partition: 0 };
/** The errors that end a transaction. Any other is a fault of the broker. */
const EXPECTED = [
  'lost',
  'PRODUCER_FENCED',
  'INVALID_PRODUCER_EPOCH',
  'TRANSACTION_ABORTABLE',
  'OUT_OF_ORDER_SEQUENCE_NUMBER',
];

export function check(error: ProtocolError): void {
  if (error !== Errors.NONE) throw new ApiError(error);
}

/** The offset at which the group of a transactional id goes on. */
export const stableInput =
  (id: string): Call<number> =>
  async (api) => {
    const [found] = await api.fetchStableOffsets(id);
    if (found !== undefined && 'isPending' in found)
      throw new ApiError(Errors.UNSTABLE_OFFSET_COMMIT);
    return found?.offset ?? 0;
  };

/**
 * One life of a producer that processes a numbered input exactly once. It has a group of the same
 * name as its id.
 *
 * In the first protocol a late request can meet the next transaction, and no broker can tell. So
 * there the producer asks for a new epoch after every call that is in doubt, and only its batches
 * are echoed.
 */
export class Transactor {
  readonly #stage: Stage;
  readonly #id: string;
  readonly #name: string;
  readonly #isModern: boolean;
  readonly #random: SimulatedRandom;
  readonly #timeoutMs: number;
  #producer: ProducerEpoch | null = null;
  #sequences = new Map<string, number>();
  #isInDoubt = false;
  #input: number | undefined;

  constructor(stage: Stage, id: string, life: number, isModern: boolean) {
    this.#stage = stage;
    this.#id = id;
    this.#name = `${id}/${life}`;
    this.#isModern = isModern;
    this.#random = stage.world.scene.random.fork(this.#name);
    this.#timeoutMs = this.#random.pick([300, 2_000, 8_000]);
  }

  /** @param onReplaced starts the next life, while this one is in the middle of a transaction */
  async run(onReplaced: () => void): Promise<void> {
    const { scene } = this.#stage.world;
    let isReplaced = false;
    let isAlive = await this.#init();
    for (let number = 0; isAlive && !scene.isOver(); number++) {
      const fate = this.#random.below(30);
      const interrupt = (): boolean => {
        if (fate > 1 || isReplaced) return false;
        isReplaced = true;
        onReplaced();
        this.#stage.calls.count(fate === 0 ? 'producers that died' : 'zombies');
        return fate === 0;
      };
      isAlive = await this.#transact(`${this.#name}/${number}`, interrupt);
      if (this.#random.chance(0.6)) await sleep(scene, this.#random.between(0, 4));
    }
    if (!isReplaced) onReplaced();
  }

  async #init(): Promise<boolean> {
    const claim = this.#producer;
    const response = await this.#ask(`id ${this.#id}`, (api) =>
      api.initTransactions(this.#id, claim, this.#timeoutMs),
    );
    if ('error' in response) return false;
    this.#begin(response.result);
    this.#input = undefined;
    return true;
  }

  #begin(producer: ProducerEpoch): void {
    if (this.#producer !== null && this.#producer.producerId !== producer.producerId)
      this.#stage.calls.count('new producer ids');
    this.#producer = producer;
    this.#sequences = new Map();
    this.#isInDoubt = false;
  }

  /** Returns whether the producer goes on. `dies` is asked when all is written. */
  async #transact(tag: string, dies: () => boolean): Promise<boolean> {
    const { calls, history, world } = this.#stage;
    const input =
      this.#input ??
      ((await calls.ask(`group ${this.#id}`, stableInput(this.#id))) as { result: number }).result;
    const sent: SentTransaction = {
      tag,
      transactionalId: this.#id,
      input,
      writes: this.#drawWrites(tag),
      isCommitAsked: false,
    };
    history.transactions.set(tag, sent);
    const isWritten = await this.#write(sent);
    if (dies()) return false;
    if (this.#random.chance(0.08))
      await delay(
        this.#random.between(0, Math.min(this.#timeoutMs * 1.2, 2_500)),
        world.scene.env.timers,
      );
    sent.isCommitAsked = isWritten && this.#random.chance(0.75);
    let response = await this.#end(sent.isCommitAsked);
    if ('result' in response) sent.told = sent.isCommitAsked ? 'commit' : 'abort';
    else if (response.error === 'TRANSACTION_ABORTABLE') {
      calls.count('commits after the time-out');
      sent.told = 'abort';
      response = await this.#end(false);
    }
    world.note(
      () =>
        `${tag} of input ${input} as ${JSON.stringify(this.#producer)}: ${sent.told} ${JSON.stringify(response)}`,
    );
    if (sent.told === 'commit')
      history.toldInputs.set(this.#id, Math.max(history.toldInputs.get(this.#id) ?? 0, input + 1));
    if (sent.told !== undefined)
      calls.count(`${sent.told}s in the ${this.#isModern ? 'second' : 'first'} protocol`);
    // Half the time it asks again, right after the decision.
    this.#input = this.#random.chance(0.5) ? undefined : input + (sent.told === 'commit' ? 1 : 0);
    if ('error' in response || (!this.#isModern && (this.#isInDoubt || !isWritten))) {
      // Until then only the coordinator's word keeps a late batch out.
      if (this.#random.chance(0.5)) await sleep(world.scene, this.#random.between(0, 6));
      return await this.#init();
    }
    if (this.#isModern) this.#begin(response.result);
    return true;
  }

  #drawWrites(tag: string): Write[] {
    const random = this.#random;
    const writes: Write[] = Array.from({ length: random.pick([1, 1, 2, 3, 5]) }, (_, at) => ({
      topic: LEDGER,
      partition: random.below(LEDGER_PARTITIONS),
      key: this.#id,
      value: `${tag} ${at}`,
    }));
    const key = `${this.#id} ${random.below(random.pick([2, 12]))}`;
    if (random.chance(0.6))
      writes.push({ topic: TABLE, partition: 0, key, value: random.chance(0.25) ? null : tag });
    if (random.chance(0.3)) writes.push({ topic: ROLLING, partition: 0, key, value: tag });
    return writes;
  }

  async #write({ writes, input }: SentTransaction): Promise<boolean> {
    const [id, producer] = [this.#id, this.#producer!];
    if (!this.#isModern) {
      const added = await this.#ask(`id ${id}`, async (api) => {
        for (const error of await api.addPartitionsToTransaction(id, producer, writes))
          if (error !== Errors.OPERATION_NOT_ATTEMPTED) check(error);
        await api.addGroupToTransaction(id, producer, id);
      });
      if ('error' in added) return false;
    }
    const offsets = [{ partition: INPUT, offset: input + 1, leaderEpoch: -1, metadata: '' }];
    const request = { memberId: '', instanceId: null, generation: -1, offsets };
    const claim = { transactionalId: id, adds: this.#isModern, ...producer };
    const byPartition = Map.groupBy(writes, ({ topic, partition }) => `${topic}-${partition}`);
    const responses = await Promise.all([
      ...[...byPartition].map(([route, own]) => this.#send(route, own)),
      this.#ask(
        `group ${id}`,
        async (api) => check((await api.commitTransactionOffsets(id, request, claim))[0]!),
        { echoes: this.#isModern },
      ),
    ]);
    if (
      responses.some(
        (response) => 'error' in response && response.error === 'TRANSACTION_ABORTABLE',
      )
    )
      this.#stage.history.findings.push({
        checker: 'no transaction hangs',
        problem: `${this.#name} meets an older one`,
      });
    return responses.every((response) => 'result' in response);
  }

  /** A batch for each write, all on their way at once. It may give up while they still are. */
  #send(route: string, writes: readonly Write[]): Promise<Response<void>> {
    const { producerId: id, producerEpoch: epoch } = this.#producer!;
    const first = this.#sequences.get(route) ?? 0;
    this.#sequences.set(route, first + writes.length);
    const timestampMs = this.#stage.world.scene.env.clock.wallMs();
    const options = {
      acks: 'all',
      timeoutMs: 2_000,
      transaction: { transactionalId: this.#id, adds: this.#isModern },
    } as const;
    const call: Call<void> = async (api) => {
      const results = writes.map(({ topic, partition, key, value }, at) => {
        const builder = new BatchBuilder({
          compression: 0,
          isTransactional: true,
          producer: { id, epoch, baseSequence: first + at },
        });
        builder.append({
          key: Buffer.from(key),
          value: value === null ? null : Buffer.from(value),
          timestampMs,
        });
        return api.produce(
          [{ topic, partition, topicId: new Uint8Array(0), records: builder.build() }],
          options,
        );
      });
      for (const [result] of await Promise.all(results)) check(result!.error);
    };
    const sent = this.#ask(route, call, { echoes: true, attempts: 25 });
    if (!this.#random.chance(this.#isModern ? 0.03 : 0.08)) return sent;
    this.#stage.calls.count('batches given up on their way');
    return delay(this.#random.between(0, 10), this.#stage.world.scene.env.timers).then(() => ({
      error: 'lost',
    }));
  }

  #end(commits: boolean): Promise<Response<ProducerEpoch>> {
    const request = { ...this.#producer!, commits, raisesEpoch: this.#isModern };
    // In the first protocol there is nothing to abort if no partition was added.
    const mayBeEmpty = !this.#isModern && !commits;
    return this.#ask(`id ${this.#id}`, (api) => api.endTransaction(this.#id, request), {
      echoes: this.#isModern,
      mayBeEmpty,
    });
  }

  async #checkFenced(own: ProducerEpoch | null): Promise<void> {
    const { calls, history } = this.#stage;
    const known = await calls.ask(`id ${this.#id}`, (api) => api.describeTransaction(this.#id));
    const isOwner =
      'result' in known &&
      known.result.producerId === own?.producerId &&
      known.result.producerEpoch === own.producerEpoch;
    if (isOwner)
      history.findings.push({
        checker: 'the owner is never fenced',
        problem: `${this.#name} is told so`,
      });
  }

  async #ask<Result>(
    route: string,
    call: Call<Result>,
    { echoes = false, attempts = Number.POSITIVE_INFINITY, mayBeEmpty = false } = {},
  ): Promise<Response<Result>> {
    const { calls, history } = this.#stage;
    const own = this.#producer;
    const onDoubt = (): void => {
      this.#isInDoubt = true;
    };
    const response = await calls.ask(route, call, { onDoubt, attempts });
    if (echoes) calls.echo(route, call);
    if ('result' in response) return response;
    calls.count(`answers with ${response.error}`);
    if (response.error === 'PRODUCER_FENCED') await this.#checkFenced(own);
    if (
      !EXPECTED.includes(response.error) &&
      !(mayBeEmpty && response.error === 'INVALID_TXN_STATE')
    )
      history.findings.push({
        checker: 'errors are those of the protocol',
        problem: `${this.#name} gets ${response.error} from ${route}`,
      });
    return response;
  }
}

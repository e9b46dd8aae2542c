import type { NewRecord } from '../../core/records/record.ts';
import type { VarveError } from '../errors.ts';
import type { ProducerBatch } from './producer-batch.ts';
import type { RecordAccumulator, TopicQueues } from './record-accumulator.ts';
import type { Sender } from './sender.ts';
import { type Call, Line, type LineRules, type WaitingCalls } from './waiting-calls.ts';

/** A partition's line, as far as it waits for buffer space. */
export interface Applicant {
  /**
   * Admits records, up to about one batch. Says how many if others still wait for space.
   *
   * @param isFirstInLine without it, only the reserve may be used
   */
  admit(isFirstInLine: boolean): 'done' | 'some' | 'none';
}

/** In place of a record's index, for a call that wants the outcome of the whole batch. */
export const WHOLE_BATCH = -1;

/** A batch has its own deadline, and knows whether it may be stored. */
const inBatch: LineRules<number> = { errorOf: (): VarveError | undefined => undefined };

/**
 * Lets plain records into batches. While the buffer is full, freed space goes to the partitions in
 * turn, so one with a backlog cannot take it all.
 */
export class Admission {
  readonly #accumulator: RecordAccumulator;
  readonly #sender: Sender;
  readonly #calls: WaitingCalls;
  /** The first is served next. */
  readonly #applicants = new Set<Applicant>();
  readonly #lines = new WeakMap<ProducerBatch, Line<number>>();
  #awaitsSpace = false;

  constructor(accumulator: RecordAccumulator, sender: Sender, calls: WaitingCalls) {
    this.#accumulator = accumulator;
    this.#sender = sender;
    this.#calls = calls;
  }

  /**
   * Hot path: a record that no other has to precede. Undefined if it has to wait for space.
   *
   * @param wanted the partition, or -1 to have one picked
   */
  appendNow(topic: TopicQueues, record: NewRecord, wanted: number): ProducerBatch | undefined {
    if (this.#applicants.size > 0) return undefined;
    const batch = this.#accumulator.append(topic, record, wanted);
    if (batch !== undefined) this.#sender.appended(batch);
    return batch;
  }

  /** Moves a call into a batch. False if there is no space for it. */
  append(
    call: Call,
    topic: TopicQueues,
    partition: number,
    { record, isPinned }: { readonly record: NewRecord; readonly isPinned: boolean },
    isFirstInLine: boolean,
  ): boolean {
    const { sinceMs } = call;
    const batch = this.#accumulator.appendWaiting(topic, record, partition, {
      sinceMs,
      isFirstInLine,
    });
    if (batch === undefined) return false;
    if (isPinned) batch.pinLast();
    call.moveTo(this.lineOf(batch), batch.recordCount - 1);
    this.#sender.wake();
    return true;
  }

  /**
   * Follows one or more calls of `append`. A new call must not get the deadline of records that have
   * waited long, and those that a flush waits for must not linger.
   */
  appended(topic: TopicQueues, partition: number, firstSerial: number): void {
    this.#accumulator.closeIfOld(topic.queues[partition]!);
    if (firstSerial <= this.#calls.flushedUpTo) void this.#accumulator.flush();
  }

  /** The calls that wait for a batch's outcome, each with the index of its record. */
  lineOf(batch: ProducerBatch): Line<number> {
    const known = this.#lines.get(batch);
    if (known !== undefined) return known;
    const line = new Line(inBatch);
    this.#lines.set(batch, line);
    batch.outcome.then(
      (outcome) => {
        for (const call of line) {
          try {
            call.resolve(call.item === WHOLE_BATCH ? outcome : outcome.metadataOf(call.item));
          } catch (error) {
            call.reject(error);
          }
        }
      },
      (error: unknown) => {
        for (const call of line) call.reject(error);
      },
    );
    return line;
  }

  /** The first record of a partition's line has changed. */
  apply(applicant: Applicant): void {
    const [first = applicant] = this.#applicants;
    const isFirstInLine = first === applicant;
    let result = applicant.admit(isFirstInLine);
    while (result === 'some') result = applicant.admit(isFirstInLine);
    if (result === 'none') {
      this.#applicants.add(applicant);
      this.#awaitSpace();
    } else if (this.#applicants.delete(applicant) && isFirstInLine) this.share();
  }

  /** Gives out the space that there is. */
  share(): void {
    let isFirstInLine = true;
    // An applicant that has got something goes to the end, where this loop meets it again.
    for (const applicant of this.#applicants) {
      const result = applicant.admit(isFirstInLine);
      if (result === 'none') isFirstInLine = false;
      else this.#applicants.delete(applicant);
      if (result === 'some') this.#applicants.add(applicant);
    }
    if (this.#applicants.size > 0) this.#awaitSpace();
  }

  /** Resolves when the present batches of a partition are settled; undefined if there are none. */
  drain(topic: TopicQueues, partition: number): Promise<unknown> | undefined {
    const queue = topic.queues[partition];
    if (queue === undefined || queue.isEmpty) return undefined;
    this.#accumulator.closeOpen(queue);
    this.#sender.wake();
    return queue.settled();
  }

  #awaitSpace(): void {
    if (this.#awaitsSpace) return;
    this.#awaitsSpace = true;
    void this.#accumulator.whenSpaceFreed().then(() => {
      this.#awaitsSpace = false;
      this.share();
    });
    this.#sender.wake();
  }
}

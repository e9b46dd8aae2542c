import type { NewRecord } from '../../core/records/record.ts';
import { VarveError } from '../errors.ts';
import type { Admission, Applicant } from './admission.ts';
import { type DeduplicatedRecord, keyNameOf } from './deduplicated-record.ts';
import { IdLine, type IdLineDeps } from './id-line.ts';
import { KeyPlace } from './key-order.ts';
import { ProducerBatch } from './producer-batch.ts';
import type { TopicQueues } from './record-accumulator.ts';
import { type Call, Line } from './waiting-calls.ts';

export interface PartitionLineDeps extends IdLineDeps {
  readonly settings: { readonly deliveryTimeoutMs: number; readonly bufferBytes: number };
  readonly admission: Admission;
}

export interface PlainItem {
  record: NewRecord;
  /** Its caller has named the partition. */
  readonly isPinned: boolean;
  /** Only once the partition has had a call with an id. */
  place: KeyPlace | undefined;
}

/**
 * The calls that wait for one partition. Plain records go into batches, in the order of their calls.
 * Records with deduplication ids have a line of their own.
 */
export class PartitionLine implements Applicant {
  readonly #topic: TopicQueues;
  readonly #partition: number;
  readonly #deps: PartitionLineDeps;
  readonly #onEmpty: () => void;
  readonly #plain = new Line<PlainItem>({
    errorOf: (_, closed) => closed ?? (this.#waitsForIds ? this.#ids!.timedOut() : this.#noSpace()),
    onEnded: (item) => {
      this.#leaveOrder(item);
      this.#advanceSoon();
    },
  });
  #ids: IdLine | undefined;
  /** Why the plain records could not go on at the last try. */
  #waitsForIds = false;
  #isAdvanceDue = false;

  constructor(topic: TopicQueues, partition: number, deps: PartitionLineDeps, onEmpty: () => void) {
    this.#topic = topic;
    this.#partition = partition;
    this.#deps = deps;
    this.#onEmpty = onEmpty;
  }

  get hasIds(): boolean {
    return this.#ids?.isEmpty === false;
  }

  addPlain(call: Call, item: PlainItem): void {
    this.#joinOrder(item);
    call.moveTo(this.#plain, item);
    // Others may be about to follow. One at a time, each old call would get a batch of its own.
    if (this.#plain.size === 1) this.#advanceSoon();
  }

  addWithId(call: Call, record: DeduplicatedRecord): void {
    if (this.#ids === undefined) {
      this.#ids = new IdLine(this.#topic, this.#deps, {
        drain: () => this.#deps.admission.drain(this.#topic, this.#partition),
        onEnded: () => this.#advanceSoon(),
      });
      for (const { item } of this.#plain) this.#joinOrder(item);
    }
    this.#ids.add(call, record);
  }

  admit(isFirstInLine: boolean): 'done' | 'some' | 'none' {
    const { admission } = this.#deps;
    let bytes = 0;
    let call = this.#plain.first;
    const firstSerial = call?.serial ?? 0;
    for (; call !== undefined && !isHeld(call.item); call = this.#plain.first) {
      const { item } = call;
      const hasMoved =
        bytes < this.#topic.batchBytes &&
        admission.append(call, this.#topic, this.#partition, item, isFirstInLine);
      if (!hasMoved) break;
      this.#leaveOrder(item);
      bytes += ProducerBatch.boundOf(item.record);
    }
    if (bytes > 0) admission.appended(this.#topic, this.#partition, firstSerial);
    this.#ids?.advance();
    if (call === undefined && !this.hasIds) this.#onEmpty();
    this.#waitsForIds = call !== undefined && isHeld(call.item);
    if (call === undefined || this.#waitsForIds) return 'done';
    return bytes > 0 ? 'some' : 'none';
  }

  #joinOrder(item: PlainItem): void {
    const { key } = item.record;
    if (key !== null) item.place = this.#ids?.order.add(new KeyPlace(keyNameOf(key), 'plain'));
  }

  #leaveOrder({ place }: PlainItem): void {
    if (place !== undefined) this.#ids!.order.remove(place);
  }

  #advanceSoon(): void {
    if (this.#isAdvanceDue) return;
    this.#isAdvanceDue = true;
    void Promise.resolve().then(() => {
      this.#isAdvanceDue = false;
      this.#deps.admission.apply(this);
    });
  }

  #noSpace(): VarveError {
    const { deliveryTimeoutMs, bufferBytes } = this.#deps.settings;
    const message = `no room for a record to ${this.#topic.name} within ${deliveryTimeoutMs} ms: ${bufferBytes} bytes (bufferBytes) wait to be delivered`;
    return new VarveError('BUFFER_FULL', message, { retriable: true });
  }
}

const isHeld = ({ place }: PlainItem): boolean => place?.isFree === false;

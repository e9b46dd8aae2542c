import type { NewRecord } from '../../records/record.ts';
import type { KeyAppended } from '../../rpc/generated/varve/v1/key.ts';
import type { RecordMetadata } from '../api/records.ts';
import { VarveError } from '../errors.ts';
import { AppendList, type AppendListDeps, type ListedAppend } from '../keys/append-list.ts';
import type { Admission, Applicant } from './admission.ts';
import { type DeduplicatedRecord, keyNameOf } from './deduplicated-record.ts';
import { ProducerBatch } from './producer-batch.ts';
import type { TopicQueues } from './record-accumulator.ts';
import { type Call, Line } from './waiting-calls.ts';

export interface LineSettings {
  readonly deliveryTimeoutMs: number;
  readonly bufferBytes: number;
}

export interface PartitionLineDeps extends AppendListDeps {
  readonly settings: LineSettings;
  readonly admission: Admission;
}

export interface PlainItem {
  record: NewRecord;
  /** It waits for the calls with ids up to this serial, as the last of them has its key. */
  afterSerial: number;
}

interface ItemWithId {
  readonly record: DeduplicatedRecord;
  listed?: ListedAppend;
}

/**
 * The calls that wait for one partition. Plain records go into batches, and records with
 * deduplication ids into a list of appends. Each kind keeps its order. As they take different
 * streams, a record leaves only when the earlier ones of the other kind with its key are settled.
 */
export class PartitionLine implements Applicant {
  readonly #topic: TopicQueues;
  readonly #partition: number;
  readonly #deps: PartitionLineDeps;
  readonly #onEmpty: () => void;
  readonly #plain = new Line<PlainItem>({
    errorOf: ({ afterSerial }, closed) =>
      closed ?? (this.#isHeld(afterSerial) ? this.#timedOut() : this.#noSpace()),
    onEnded: () => this.#advanceSoon(),
  });
  /** Records with ids that wait for earlier plain ones. The keys in batches are not known. */
  readonly #held = this.#lineWithIds();
  readonly #listed = this.#lineWithIds();
  readonly #list: AppendList;
  /** By key, the calls with ids: how many there are, and the newest. */
  readonly #ids = new Map<string, { count: number; lastSerial: number }>();
  #isDraining = false;
  #isAdvanceDue = false;

  constructor(topic: TopicQueues, partition: number, deps: PartitionLineDeps, onEmpty: () => void) {
    this.#topic = topic;
    this.#partition = partition;
    this.#deps = deps;
    this.#onEmpty = onEmpty;
    this.#list = new AppendList(deps);
  }

  get hasIds(): boolean {
    return this.#ids.size > 0;
  }

  addPlain(call: Call, item: PlainItem): void {
    const { key } = item.record;
    if (key !== null && this.hasIds)
      item.afterSerial = this.#ids.get(keyNameOf(key))?.lastSerial ?? 0;
    call.moveTo(this.#plain, item);
    if (this.#plain.size === 1) this.#deps.admission.apply(this);
  }

  addWithId(call: Call, record: DeduplicatedRecord): void {
    const count = (this.#ids.get(record.keyName)?.count ?? 0) + 1;
    this.#ids.set(record.keyName, { count, lastSerial: call.serial });
    call.moveTo(this.#held, { record });
    this.#releaseIds();
  }

  admit(isItsTurn: boolean): 'done' | 'some' | 'none' {
    const { admission } = this.#deps;
    let bytes = 0;
    let call = this.#plain.first;
    const firstSerial = call?.serial ?? 0;
    for (; call !== undefined && !this.#isHeld(call.item.afterSerial); call = this.#plain.first) {
      const { record } = call.item;
      const hasMoved =
        bytes < this.#topic.batchBytes &&
        admission.append(call, this.#topic, this.#partition, record, isItsTurn);
      if (!hasMoved) break;
      bytes += ProducerBatch.boundOf(record);
    }
    if (bytes > 0) admission.appended(this.#topic, this.#partition, firstSerial);
    this.#releaseIds();
    if (call === undefined && !this.hasIds) this.#onEmpty();
    if (call === undefined || this.#isHeld(call.item.afterSerial)) return 'done';
    return bytes > 0 ? 'some' : 'none';
  }

  #isHeld(afterSerial: number): boolean {
    const oldest = this.#listed.first ?? this.#held.first;
    return oldest !== undefined && oldest.serial <= afterSerial;
  }

  /** Lists the records with ids whose earlier plain records are settled. */
  #releaseIds(): void {
    const { first, last } = this.#held;
    if (first === undefined || this.#isDraining) return;
    const upTo = Math.min(last!.serial, this.#plain.first?.serial ?? Number.POSITIVE_INFINITY);
    if (first.serial > upTo) return;
    const drained = this.#deps.admission.drain(this.#topic, this.#partition);
    if (drained === undefined) {
      this.#listUpTo(upTo);
      return;
    }
    this.#isDraining = true;
    void drained.then(() => {
      this.#isDraining = false;
      this.#listUpTo(upTo);
      this.#releaseIds();
    });
  }

  #listUpTo(serial: number): void {
    for (const call of this.#held) {
      if (call.serial > serial) return;
      const { item } = call.moveTo(this.#listed, call.item);
      item.listed = this.#list.add(item.record.appendable(this.#metadata), (outcome) => {
        if (outcome instanceof VarveError) call.reject(this.#errorOf(item, outcome));
        else call.resolve(this.#metadataOf(item.record, outcome));
      });
    }
  }

  readonly #metadata = () => this.#topic.metadata;

  #lineWithIds(): Line<ItemWithId> {
    return new Line<ItemWithId>({
      errorOf: (item, closed) => this.#errorOf(item, closed ?? this.#timedOut()),
      // Without its retry, an attempt that lingers at a broker could be stored after later records.
      keeps: ({ listed }) => listed?.mayBeStored === true,
      onEnded: ({ record: { keyName }, listed }) => {
        if (listed !== undefined) this.#list.withdraw(listed);
        if (--this.#ids.get(keyName)!.count === 0) this.#ids.delete(keyName);
        this.#advanceSoon();
      },
    });
  }

  #advanceSoon(): void {
    if (this.#isAdvanceDue) return;
    this.#isAdvanceDue = true;
    void Promise.resolve().then(() => {
      this.#isAdvanceDue = false;
      this.#deps.admission.apply(this);
    });
  }

  #metadataOf(record: DeduplicatedRecord, response: KeyAppended): RecordMetadata {
    const { name: topic, metadata } = this.#topic;
    const { endOffset, timestampMs = -1, duplicate } = response;
    const partition = record.partitionIn(metadata);
    return { topic, partition, offset: endOffset - 1, timestampMs, duplicate };
  }

  #errorOf({ record, listed }: ItemWithId, cause: VarveError): VarveError {
    return record.errorOf(cause, listed?.mayBeStored === true, this.#topic.metadata);
  }

  #timedOut(): VarveError {
    const cause = this.#list.lastError;
    const why = cause === undefined ? '' : `; the last error was: ${cause.message}`;
    const message = `a send to ${this.#topic.name} has not succeeded within ${this.#deps.settings.deliveryTimeoutMs} ms (deliveryTimeoutMs)${why}`;
    return new VarveError('DELIVERY_TIMEOUT', message, { cause, retriable: true });
  }

  #noSpace(): VarveError {
    const { deliveryTimeoutMs, bufferBytes } = this.#deps.settings;
    const message = `no room for a record to ${this.#topic.name} within ${deliveryTimeoutMs} ms: ${bufferBytes} bytes (bufferBytes) wait to be delivered`;
    return new VarveError('BUFFER_FULL', message, { retriable: true });
  }
}

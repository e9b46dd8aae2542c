import type { KeyAppended } from '../../base/rpc/generated/varve/v1/key.ts';
import type { RecordMetadata } from '../api/records.ts';
import { VarveError } from '../errors.ts';
import { AppendList, type AppendListDeps, type ListedAppend } from '../keys/append-list.ts';
import type { DeduplicatedRecord } from './deduplicated-record.ts';
import { KeyOrder, KeyPlace } from './key-order.ts';
import type { TopicQueues } from './record-accumulator.ts';
import { type Call, Line, type LineRules } from './waiting-calls.ts';

export interface IdLineDeps extends AppendListDeps {
  readonly settings: { readonly deliveryTimeoutMs: number };
}

/** The plain side of the partition. */
interface PlainSide {
  /** Resolves when its present batches are settled; undefined if there are none. */
  drain(): Promise<unknown> | undefined;
  onEnded(): void;
}

interface Item {
  readonly record: DeduplicatedRecord;
  readonly place: KeyPlace;
  listed?: ListedAppend;
}

/** The calls with deduplication ids of one partition, on their way into a list of appends. */
export class IdLine {
  readonly order: KeyOrder = new KeyOrder();
  readonly #topic: TopicQueues;
  readonly #timeoutMs: number;
  readonly #plain: PlainSide;
  readonly #list: AppendList;
  readonly #rules: LineRules<Item> = {
    errorOf: (item, closed) => this.#errorOf(item, closed ?? this.timedOut()),
    // Without its retry, an attempt that lingers at a broker could be stored after later records.
    keeps: ({ listed }) => listed?.mayBeStored === true,
    onEnded: ({ place, listed }) => {
      const leave = (): void => {
        this.order.remove(place);
        this.#plain.onEnded();
      };
      if (listed === undefined) leave();
      else this.#list.withdraw(listed, leave);
    },
  };
  /** They wait until the earlier plain records of their keys are in batches. */
  readonly #held = new Line(this.#rules);
  /** They wait for the next drain. The keys in batches are not known, so all batches count. */
  readonly #free = new Line(this.#rules);
  readonly #draining = new Line(this.#rules);
  readonly #listed = new Line(this.#rules);
  #isDraining = false;

  constructor(topic: TopicQueues, deps: IdLineDeps, plain: PlainSide) {
    this.#topic = topic;
    this.#timeoutMs = deps.settings.deliveryTimeoutMs;
    this.#plain = plain;
    this.#list = new AppendList(deps);
  }

  get isEmpty(): boolean {
    return this.#held.size + this.#free.size + this.#draining.size === 0 && this.#list.isEmpty;
  }

  add(call: Call, record: DeduplicatedRecord): void {
    const item = { record, place: new KeyPlace(record.keyName, 'with id') };
    call.moveTo(this.#held, item);
    item.place.onFree = () => void call.moveTo(this.#free, item);
    this.order.add(item.place);
    this.advance();
  }

  /** Lists the free calls once the plain records before them are settled. */
  advance(): void {
    if (this.#free.size === 0 || this.#isDraining) return;
    const drained = this.#plain.drain();
    if (drained === undefined) {
      this.#listAll(this.#free);
      return;
    }
    for (const call of this.#free) call.moveTo(this.#draining, call.item);
    this.#isDraining = true;
    void drained.then(() => {
      this.#isDraining = false;
      this.#listAll(this.#draining);
      this.advance();
    });
  }

  /** The error of a call that has waited here, or for a call here. */
  timedOut(): VarveError {
    const cause = this.#list.lastError;
    const why = cause === undefined ? '' : `; the last error was: ${cause.message}`;
    const message = `a send to ${this.#topic.name} has not succeeded within ${this.#timeoutMs} ms (deliveryTimeoutMs)${why}`;
    return new VarveError('DELIVERY_TIMEOUT', message, { cause, retriable: true });
  }

  #listAll(line: Line<Item>): void {
    for (const call of line) {
      const { item } = call.moveTo(this.#listed, call.item);
      item.listed = this.#list.add(item.record.appendable(this.#metadata), (outcome) => {
        if (outcome instanceof VarveError) call.reject(this.#errorOf(item, outcome));
        else call.resolve(this.#metadataOf(item.record, outcome));
      });
    }
  }

  readonly #metadata = () => this.#topic.metadata;

  #metadataOf(record: DeduplicatedRecord, response: KeyAppended): RecordMetadata {
    const { name: topic, metadata } = this.#topic;
    const { endOffset, timestampMs = -1, duplicate } = response;
    const partition = record.partitionIn(metadata);
    return { topic, partition, offset: endOffset - 1, timestampMs, duplicate };
  }

  #errorOf({ record, listed }: Item, cause: VarveError): VarveError {
    return record.errorOf(cause, listed?.mayBeStored === true, this.#topic.metadata);
  }
}

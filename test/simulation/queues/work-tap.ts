import { ACCEPTED, workMethod } from '../../../src/base/rpc/api/queue-service.ts';
import {
  AcknowledgeType,
  type WorkResponse,
} from '../../../src/base/rpc/generated/varve/v1/queue.codec.ts';
import type {
  MessageStream,
  ServerHandlers,
  StreamEvents,
} from '../../../src/base/rpc/transport.ts';
import { jobsOf } from '../../../src/client/queue/job-runs.ts';
import { JobRecords } from '../../../src/features/queues/broker/job-records.ts';
import { hostOf } from '../../support/server-cluster.ts';
import type { BrokerWatch } from './broker-watch.ts';
import {
  type Delivery,
  hasRedrivenMark,
  headersOf,
  REDRIVEN,
  TOPIC,
  textOf,
} from './queue-history.ts';
import { tapSteering } from './steering-tap.ts';

const { offerOf } = JobRecords.prototype;

function markedOfferOf(this: JobRecords, ...args: Parameters<typeof offerOf>) {
  const offer = offerOf.apply(this, args);
  if (!this.isRedrive || offer.topic !== TOPIC) return offer;
  const headers = [...offer.record.headers, { key: REDRIVEN, value: undefined }];
  return { ...offer, record: { ...offer.record, headers } };
}

/**
 * Writes into the history what brokers and workers tell each other. It listens at the broker,
 * because a job that a dead wire swallows counts as an attempt, too.
 */
export function tapWork(watch: BrokerWatch): void {
  const { cluster, ids } = watch.world;
  JobRecords.prototype.offerOf = markedOfferOf;
  cluster.wires.intercept = (host, service): ServerHandlers => {
    const id = ids.find((each) => hostOf(each) === host);
    if (id === undefined) return service;
    const open = service.streams.get(workMethod.path);
    const streams = new Map(service.streams);
    if (open !== undefined)
      streams.set(workMethod.path, (stream, context) =>
        new StreamTap(id, watch).between(stream, (own) => open(own, context)),
      );
    return { ...service, streams, unary: tapSteering(host, service, watch) };
  };
}

/** Follows one stream of a worker. */
class StreamTap {
  readonly #id: number;
  readonly #watch: BrokerWatch;
  /** Those that are neither confirmed nor given back. */
  readonly #open = new Map<number, Delivery>();
  #worker = '';

  constructor(id: number, watch: BrokerWatch) {
    this.#id = id;
    this.#watch = watch;
  }

  between(stream: MessageStream, open: (stream: MessageStream) => StreamEvents): StreamEvents {
    const events = open({
      ...stream,
      send: (bytes) => {
        this.#sent(workMethod.response.decode(bytes));
        return stream.send(bytes);
      },
      fail: (status) => {
        this.#broke();
        stream.fail(status);
      },
    });
    return {
      onMessage: (bytes) => {
        const { workerId, acknowledgements, accepted = [] } = workMethod.request.decode(bytes);
        const received = this.#watch.now();
        this.#worker ||= workerId ?? '';
        const accepts = accepted.map((deliveryId) => ({ ...ACCEPTED, deliveryId }));
        for (const outcome of [...acknowledgements, ...accepts]) {
          const delivery = this.#open.get(outcome.deliveryId);
          if (delivery === undefined || delivery.outcome !== undefined) continue;
          delivery.outcome = { ...outcome, received };
          if (outcome.type === AcknowledgeType.release) delivery.released = received;
          this.#watch.note(delivery, `has outcome ${outcome.type}`);
        }
        events.onMessage(bytes);
      },
      onDrain: () => events.onDrain(),
      onEnd: () => {
        for (const [id, delivery] of this.#open)
          if (!delivery.outcome && this.#open.delete(id)) delivery.released = this.#watch.now();
        events.onEnd();
      },
      onClose: (status) => {
        this.#broke();
        events.onClose(status);
      },
    };
  }

  #sent(response: WorkResponse): void {
    const { runs, confirmed, lost, reclaims } = response;
    const { history } = this.#watch;
    const now = this.#watch.now();
    const stream = { host: hostOf(this.#id), worker: this.#worker, sent: now };
    const isPaused = this.#watch.queueAt(this.#id)?.controls?.isPaused === true;
    const add = (id: number, delivery: Delivery, what: string): void => {
      this.#open.set(id, delivery);
      history.deliveries.push(delivery);
      this.#watch.note(delivery, `${what} ${this.#worker}`);
    };
    for (const id of lost) this.#open.delete(id);
    for (const { deliveryId, record, ...job } of jobsOf(response)) {
      const delivery = {
        ...job,
        ...stream,
        offset: record.offset,
        key: textOf(record.key),
        value: textOf(record.value)!,
        headers: headersOf(record.headers),
        timestampMs: record.timestampMs,
        isRedriven: hasRedrivenMark(record.headers),
        isPaused,
        lacksMemory: this.#watch.lacksMemoryAt(this.#id),
        isCrowded: job.suspect && !this.#hasCapacityForSuspect(),
      };
      add(deliveryId, delivery, 'is sent to');
    }
    for (const { lockId, deliveryId } of reclaims) {
      if (deliveryId === 0) continue;
      const first = history.deliveries.find((each) => each.lockId === lockId)!;
      const { outcome, confirmed, released, hasLostWorker, isPaused, isCrowded, ...job } = first;
      add(deliveryId, { ...job, ...stream, reclaims: first }, 'is reclaimed by');
    }
    for (const id of confirmed) {
      const delivery = this.#open.get(id)!;
      delivery.confirmed = now;
      this.#watch.note(delivery, 'is confirmed');
    }
    history.count('runs of jobs', runs.length);
    history.count('deliveries that ended with their leadership', lost.length);
    for (const id of [...confirmed, ...lost]) this.#open.delete(id);
  }

  /** A new leader does not know that a reclaimed job was a suspect. */
  #hasCapacityForSuspect(): boolean {
    const held = [...this.#open.values()].filter(
      ({ maxSuspects, outcome, reclaims }) => maxSuspects > 0 && !outcome && !reclaims,
    );
    return held.every(({ maxSuspects }) => held.length < maxSuspects);
  }

  #broke(): void {
    for (const delivery of this.#open.values()) {
      if (delivery.outcome !== undefined) continue;
      delivery.hasLostWorker = true;
      this.#watch.note(delivery, 'has lost its worker');
    }
    this.#open.clear();
  }
}

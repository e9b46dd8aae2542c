import { JobRecords } from '../../../src/broker/queues/job-records.ts';
import { type WorkResponse, workMethod } from '../../../src/rpc/api/queue-service.ts';
import type { MessageStream, ServerHandlers, StreamEvents } from '../../../src/rpc/transport.ts';
import { hostOf } from '../../support/server-cluster.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import {
  type Delivery,
  hasRedrivenMark,
  headersOf,
  type Moment,
  type QueueHistory,
  REDRIVEN,
  TOPIC,
  textOf,
} from './queue-history.ts';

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
export function tapWork(world: ClusterWorld, history: QueueHistory): void {
  JobRecords.prototype.offerOf = markedOfferOf;
  const clocks = new Map<string, () => Moment>();
  world.cluster.wires.intercept = (host, service): ServerHandlers => {
    const open = service.streams.get(workMethod.path);
    if (open === undefined) return service;
    const now = clocks.get(host) ?? clockOf(host, world, history);
    clocks.set(host, now);
    const streams = new Map(service.streams).set(workMethod.path, (stream, context) =>
      new StreamTap(host, now, world, history).between(stream, (own) => open(own, context)),
    );
    return { ...service, streams };
  };
}

function clockOf(host: string, { cluster }: ClusterWorld, history: QueueHistory): () => Moment {
  const id = [...cluster.nodes.keys()].find((each) => hostOf(each) === host)!;
  let [jumps, lastAheadMs] = [0, 0];
  return () => {
    const { clock } = cluster.node(id).machine;
    const wallMs = clock.wallMs();
    const aheadMs = wallMs - clock.monotonicMs();
    if (Math.abs(aheadMs - lastAheadMs) > 1) jumps++;
    lastAheadMs = aheadMs;
    return { step: history.step(), wallMs, jumps };
  };
}

/** Follows one stream of a worker. */
class StreamTap {
  readonly #host: string;
  readonly #now: () => Moment;
  readonly #world: ClusterWorld;
  readonly #history: QueueHistory;
  /** Those that are neither confirmed nor given back. */
  readonly #open = new Map<number, Delivery>();

  constructor(host: string, now: () => Moment, world: ClusterWorld, history: QueueHistory) {
    this.#host = host;
    this.#now = now;
    this.#world = world;
    this.#history = history;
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
        for (const outcome of workMethod.request.decode(bytes).acknowledgements) {
          const delivery = this.#open.get(outcome.deliveryId);
          if (delivery === undefined) continue;
          delivery.outcome ??= { ...outcome, received: this.#now() };
          this.#note(delivery, `has outcome ${outcome.type}`);
        }
        events.onMessage(bytes);
      },
      onDrain: () => events.onDrain(),
      onEnd: () => {
        for (const [id, { outcome }] of this.#open) if (!outcome) this.#open.delete(id);
        events.onEnd();
      },
      onClose: (status) => {
        this.#broke();
        events.onClose(status);
      },
    };
  }

  #sent({ jobs, confirmed, lost, reclaims }: WorkResponse): void {
    const [history, now] = [this.#history, this.#now()];
    for (const { lockId, deliveryId } of reclaims) {
      if (deliveryId === 0) continue;
      const delivery = history.deliveries.findLast((each) => each.lockId === lockId)!;
      delivery.host = this.#host;
      this.#open.set(deliveryId, delivery);
      history.count('jobs that their workers reclaimed');
      this.#note(delivery, 'is reclaimed');
    }
    for (const { deliveryId, record, ...job } of jobs) {
      const value = textOf(record.value)!;
      const delivery = {
        ...job,
        offset: record.offset,
        key: textOf(record.key),
        value,
        headers: headersOf(record.headers),
        host: this.#host,
        sent: now,
        timestampMs: record.timestampMs,
        isRedriven: hasRedrivenMark(record.headers),
      };
      this.#open.set(deliveryId, delivery);
      history.deliveries.push(delivery);
      this.#note(delivery, 'is sent');
    }
    for (const id of confirmed) {
      const delivery = this.#open.get(id)!;
      delivery.confirmed = now;
      this.#note(delivery, 'is confirmed');
    }
    history.count('deliveries that ended with their leadership', lost.length);
    for (const id of [...confirmed, ...lost]) this.#open.delete(id);
  }

  #broke(): void {
    for (const delivery of this.#open.values()) {
      if (delivery.outcome !== undefined) continue;
      delivery.hasLostWorker = true;
      this.#note(delivery, 'has lost its worker');
    }
    this.#open.clear();
  }

  #note({ value, attempt }: Delivery, what: string): void {
    this.#world.note(() => `${value} in attempt ${attempt} at ${this.#host} ${what}`);
  }
}

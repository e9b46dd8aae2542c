import { mapLimited } from '../../../../base/env/concurrency.ts';
import { ApiError, Errors } from '../../../../base/model/errors.ts';
import type {
  DeadLetterService,
  LetterPlace,
} from '../../../../base/rpc/generated/varve/internal/v1/dead_letters.ts';
import type {
  CountDeadLettersResponse,
  DeadLetter,
  ListDeadLettersRequest,
  ListDeadLettersResponse,
  RedriveDeadLettersRequest,
  RedriveDeadLettersResponse,
} from '../../../../base/rpc/generated/varve/v1/admin.ts';
import { PARTITIONS_AT_A_TIME } from '../../../../core/broker/offsets/offsets.ts';
import type { Peers } from '../../../../core/broker/peers/peer-services.ts';
import type { TopicImage } from '../../../../core/metadata/image.ts';
import { placeOfDeadLetter } from '../../rules/dead-letter-ids.ts';
import {
  awaitMetadata,
  type DeadLetterDeps,
  deadLettersOf,
  redrivenOf,
} from './dead-letter-deps.ts';
import { deadLetterBytes, PAGE_BYTES } from './dead-letter-log.ts';

const MAX_DEAD_LETTERS = 1_000;
const PAGE_DEAD_LETTERS = 100;

/** The offsets of a partition that later pages have. `to` is exclusive. */
interface Rest {
  readonly partition: number;
  from: number;
  readonly to: number;
}

/** Brings the calls of clients to the leaders. Its methods reject with `ApiError`. */
export class DeadLetterCalls {
  readonly #peers: Peers<DeadLetterService>;
  readonly #deps: DeadLetterDeps;

  constructor(peers: Peers<DeadLetterService>, deps: DeadLetterDeps) {
    this.#peers = peers;
    this.#deps = deps;
  }

  async list({
    name,
    limit: asked,
    cursor,
    onlyIds,
  }: ListDeadLettersRequest): Promise<ListDeadLettersResponse> {
    const topic = deadLettersOf(this.#deps.metadata.image, name);
    if (asked < 0 || asked > MAX_DEAD_LETTERS)
      throw invalid(`a page has 1 to ${MAX_DEAD_LETTERS} dead letters, not ${asked}`);
    const read = ({ partition, from, to }: Rest, limit: number) =>
      this.#peers
        .atLeader(topic, partition)
        .listLetters({ place: this.#placeOf(name, topic, partition), from, to, limit, onlyIds });
    // The ends are fixed, so a redrive of all pages leaves out the jobs that die again meanwhile.
    const whole = async (partition: number): Promise<Rest> => {
      const { end } = await read({ partition, from: 0, to: 0 }, 0);
      return { partition, from: 0, to: end };
    };
    const all =
      cursor === ''
        ? await mapLimited([...topic.partitions.keys()], PARTITIONS_AT_A_TIME, whole)
        : restsOf(cursor, topic);
    const rests = all.filter(({ from, to }) => from < to);
    const deadLetters: DeadLetter[] = [];
    let [left, bytes, foreignCount] = [asked || PAGE_DEAD_LETTERS, 0, 0];
    for (const rest of rests) {
      const page = await read(rest, left);
      deadLetters.push(...page.letters);
      left -= page.letters.length;
      for (const deadLetter of page.letters) bytes += deadLetterBytes(deadLetter);
      foreignCount += page.foreign;
      rest.from = page.next;
      if (rest.from < rest.to || left === 0 || bytes > PAGE_BYTES / 2) break;
    }
    return { letters: deadLetters, foreignCount, cursor: cursorOf(rests, topic) };
  }

  async count(name: string): Promise<CountDeadLettersResponse> {
    const topic = deadLettersOf(this.#deps.metadata.image, name);
    const counts = await mapLimited(
      [...topic.partitions.keys()],
      PARTITIONS_AT_A_TIME,
      (partition) =>
        this.#peers
          .atLeader(topic, partition)
          .countLetters({ place: this.#placeOf(name, topic, partition) }),
    );
    const sum = (field: 'count' | 'settled'): number =>
      counts.reduce((total, each) => total + each[field], 0);
    return { count: sum('count'), settled: sum('settled') };
  }

  async settle(
    { name, ids }: RedriveDeadLettersRequest,
    discards: boolean,
    signal: AbortSignal,
  ): Promise<RedriveDeadLettersResponse> {
    const { image } = this.#deps.metadata;
    const [topic, redriven] = [deadLettersOf(image, name), redrivenOf(image, name)];
    if (ids.length > MAX_DEAD_LETTERS)
      throw invalid(
        `a call takes at most ${MAX_DEAD_LETTERS} ids of dead letters, not ${ids.length}`,
      );
    const deadLetters = Array.from(new Set(ids), (id) => ({ id, ...placeOfDeadLetter(id) }))
      .filter(({ partition }) => partition < topic.partitions.length)
      .sort((a, b) => a.partition - b.partition || a.offset - b.offset);
    let [count, eraseMarkers, position] = [0, 0, 0];
    for (const [partition, own] of Map.groupBy(deadLetters, (each) => each.partition))
      for (let left = own.map(({ id }) => id); left.length > 0;) {
        signal.throwIfAborted();
        const place = this.#placeOf(name, topic, partition);
        const done = await this.#peers
          .atLeader(redriven, 0)
          .settleLetters({ place, ids: left, discards });
        left = left.slice(done.decided);
        count += done.count;
        eraseMarkers += done.eraseMarkers;
        position = done.position;
      }
    // The caller may list the dead letters here next. They are settled, also if this wait fails.
    await awaitMetadata(this.#deps, position).catch(() => {});
    return { count, eraseMarkers };
  }

  #placeOf(queue: string, { topicId }: TopicImage, partition: number): LetterPlace {
    return { queue, topicId, partition, position: this.#deps.metadata.image.position };
  }
}

function cursorOf(rests: readonly Rest[], { topicId }: TopicImage): string {
  const left = rests.filter(({ from, to }) => from < to);
  const texts = left.map(({ partition, from, to }) => `${partition}-${from}-${to}`);
  return left.length === 0 ? '' : [...texts, topicId].join('.');
}

function restsOf(cursor: string, { topicId, partitions }: TopicImage): Rest[] {
  const texts = cursor.split('.');
  const isOfTopic =
    texts.pop() === topicId && texts.length > 0 && texts.length <= partitions.length;
  const rests = texts.map((text) => {
    const [, partition, from, to] = /^(\d{1,9})-(\d{1,15})-(\d{1,15})$/.exec(text) ?? [];
    return { partition: Number(partition), from: Number(from), to: Number(to) };
  });
  if (isOfTopic && rests.every(({ partition }) => partition < partitions.length)) return rests;
  throw invalid('the cursor is not one of these dead letters; begin again without it');
}

const invalid = (detail: string): ApiError => new ApiError(Errors.INVALID_REQUEST, detail);

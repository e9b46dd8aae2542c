import { delay } from '../../../base/env/abortable.ts';
import { PeriodicTask } from '../../../base/env/periodic-task.ts';
import type { Timers } from '../../../base/env/ports.ts';
import { ApiError } from '../../../base/model/errors.ts';
import type { TopicId } from '../../../base/model/ids.ts';
import type { NoteGrowthEndsRequest } from '../../../base/rpc/generated/varve/internal/v1/controller.ts';
import type { Background } from '../../../base/telemetry/background.ts';
import type { ControllerApi } from '../../controller/api/controller-api.ts';
import { emptyImage, type TopicImage, topicState } from '../../metadata/image.ts';
import type { ReplicaManager } from '../../replication/replica-manager.ts';
import type { TopicListener } from './topic-listeners.ts';

/** Readers wait for the report. */
const DELAY_MS = 10;
const RETRY_MS = 250;

export interface GrowthEndsDeps {
  readonly timers: Timers;
  readonly background: Background;
  readonly replicas: Pick<ReplicaManager, 'image' | 'partition'>;
  readonly controller: Pick<ControllerApi, 'noteGrowthEnds'>;
}

/**
 * Tells the controller where the partitions that this broker leads ended when their topic grew. It
 * also lowers an end that lost records have put out of the readers' reach.
 */
export class GrowthEnds implements TopicListener {
  readonly #deps: GrowthEndsDeps;
  readonly #grown = new Set<TopicId>();
  /** The topics that may lack a report. */
  readonly #due = new Set<TopicId>();
  readonly #stopped = new AbortController();
  readonly #task: PeriodicTask;
  #image = emptyImage;

  constructor(deps: GrowthEndsDeps) {
    this.#deps = deps;
    this.#task = new PeriodicTask(deps, {
      name: 'report the ends of a growth',
      intervalMs: DELAY_MS,
      run: () => this.#report(),
      isNeeded: () => this.#due.size > 0,
      signal: this.#stopped.signal,
    });
  }

  follow(): void {
    const { image } = this.#deps.replicas;
    image.topics.forEachChange(this.#image.topics, (topicId, _, topic) => {
      if (topic?.growths && topicState(topic) === 'live') this.#grown.add(topicId);
      else this.#grown.delete(topicId);
    });
    this.#image = image;
    // A leadership can begin without a change of the metadata.
    for (const topicId of this.#grown) this.#due.add(topicId);
    this.#task.start();
  }

  stop(): void {
    this.#stopped.abort();
  }

  async #report(): Promise<void> {
    for (const topicId of [...this.#due]) {
      this.#due.delete(topicId);
      const ends = this.#grown.has(topicId) ? this.#newsOf(this.#image.topics.get(topicId)!) : [];
      if (ends.length === 0 || this.#stopped.signal.aborted) continue;
      try {
        await this.#deps.controller.noteGrowthEnds({ topicId, ends });
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        this.#due.add(topicId);
        return await delay(RETRY_MS, this.#deps.timers, this.#stopped.signal).catch(() => {});
      }
    }
  }

  #newsOf({ name, partitions, growths = [] }: TopicImage): NoteGrowthEndsRequest['ends'] {
    return partitions.flatMap(({ leaderEpoch }, partition) => {
      const replica = this.#deps.replicas.partition(name, partition);
      if (!replica?.isLed || replica.leaderEpoch !== leaderEpoch) return [];
      const { leaderEpochs, logEndOffset } = replica.log;
      return growths.flatMap(({ epochs, ends }) => {
        const end = ends[partition];
        if (end === undefined) return [];
        const first = leaderEpochs.entries.find(({ epoch }) => epoch >= epochs[partition]!);
        const offset = first?.startOffset ?? logEndOffset;
        return end < 0 || offset < end ? { formerCount: ends.length, partition, offset } : [];
      });
    });
  }
}

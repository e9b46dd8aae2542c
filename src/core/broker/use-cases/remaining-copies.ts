import { nameList } from '../../../base/model/name-list.ts';
import { counted } from '../../../base/model/quantities.ts';
import { snapshotTableOf } from '../../../base/model/snapshot-table.ts';
import { wasDeletedWith } from '../../controller/topics/snapshot-tables.ts';
import {
  type DeletedTopicImage,
  deletedTopics,
  isEventStore,
  isTable,
  type MetadataImage,
  type TopicImage,
  topicByName,
} from '../../metadata/image.ts';
import { type QueueImage, redriveTopicOf } from '../../metadata/queues.ts';
import type { Context } from '../broker-services.ts';
import { onTopic } from './rights.ts';

/**
 * Finds the topics into which Varve may have copied the records of a topic. A purge keeps dead
 * letters and redriven jobs, as they may be all that is left of unfinished work.
 */
export class RemainingCopies {
  readonly #context: Context;
  readonly #image: MetadataImage;
  readonly #deleted: Map<string, DeletedTopicImage[]>;
  readonly #readers: Map<string, { readonly queue: QueueImage }[]>;

  constructor(context: Context) {
    const { image } = context.metadata;
    this.#context = context;
    this.#image = image;
    this.#deleted = Map.groupBy(deletedTopics(image), ({ deletion }) => deletion.name);
    this.#readers = Map.groupBy(
      [...image.queues.values()].flatMap((queue) =>
        queue.topics.map((topic) => ({ topic, queue })),
      ),
      ({ topic }) => topic,
    );
  }

  tableDeletedWith(store: DeletedTopicImage): DeletedTopicImage | undefined {
    const tables = this.#deleted.get(snapshotTableOf(store.deletion.name));
    return tables?.find((table) => wasDeletedWith(store, table));
  }

  /**
   * Names what a purge leaves, or counts it where the caller may not describe it.
   *
   * @param withSnapshots the purge takes the table of snapshots along
   */
  ofPurge(topic: TopicImage, withSnapshots: boolean): string | undefined {
    const name = topic.deletion?.name ?? topic.name;
    const copies = new Map<string, string>();
    const table = snapshotTableOf(name);
    if (!withSnapshots && isEventStore(topic) && this.#topicsNamed(table).some(isTable))
      copies.set(table, 'snapshots');
    for (const known of [name, ...(topic.formerNames ?? [])])
      for (const { queue } of this.#readers.get(known) ?? []) {
        copies.set(queue.deadLetters, 'dead letters');
        copies.set(redriveTopicOf(queue.name), 'redriven jobs');
      }
    const present = [...copies].filter(([copy]) => this.#topicsNamed(copy).length > 0);
    if (present.length === 0) return undefined;
    const { access, caller } = this.#context;
    const shown = present.filter(([copy]) => access.shows(caller, onTopic('Describe', copy)));
    const hidden = present.length - shown.length;
    const places = [
      nameList(shown.map(([copy, what]) => `${copy} (${what})`)),
      hidden > 0 && `${counted(hidden, 'topic')} that you may not describe`,
    ];
    return `copies of records of ${name} may remain in ${places.filter(Boolean).join(', and in ')}`;
  }

  /** In use or deleted. */
  #topicsNamed(name: string): TopicImage[] {
    return [topicByName(this.#image, name) ?? [], this.#deleted.get(name) ?? []].flat();
  }
}

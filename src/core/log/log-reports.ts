import { basename, dirname } from 'node:path';
import type { Counter, Family, Metrics } from '../../base/telemetry/metrics.ts';
import type { Damage } from './format/segment-inspection.ts';
import type { LogReporter } from './log-reporter.ts';

/** The part that found damage: a reader, the scrubber, or recovery at start. */
export type FoundBy = 'read' | 'scrub' | 'start';
/** Files that can be rebuilt from batches or checkpoints. */
export type DerivedFile = 'index' | 'producers' | 'keys' | 'topic-id';

/** How many damaged places are remembered, so that each is reported once. */
const MAX_PLACES = 10_000;

/** Logs what happens to the logs of a directory, and counts damage in metrics. */
export class LogReports implements LogReporter {
  readonly #reporter: LogReporter;
  readonly #corruptBatches: Family<Counter>;
  readonly #rebuiltFiles: Family<Counter>;
  /** Oldest first. */
  readonly #places = new Set<string>();

  constructor(reporter: LogReporter, metrics: Metrics) {
    this.#reporter = reporter;
    this.#corruptBatches = metrics.counter(
      'varve_log_corrupt_batches_total',
      'Places in segments where durable batches were found damaged or missing, by who found them.',
      ['found_by'],
    );
    this.#rebuiltFiles = metrics.counter(
      'varve_log_rebuilt_files_total',
      'Damaged files that were made anew from what is sound, or not needed, by what they hold.',
      ['file'],
    );
  }

  debug(fields: object, message: string): void {
    this.#reporter.debug(fields, message);
  }

  info(fields: object, message: string): void {
    this.#reporter.info(fields, message);
  }

  warn(fields: object, message: string): void {
    this.#reporter.warn(fields, message);
  }

  error(fields: object, message: string): void {
    this.#reporter.error(fields, message);
  }

  /** Reports damaged or missing batches. Each place is reported once, however often it is read. */
  damaged(path: string, damage: Damage, foundBy: FoundBy): void {
    const { position, end, problem, fromOffset, toOffset } = damage;
    const place = `${path}:${position}`;
    if (this.#places.has(place)) return;
    if (this.#places.size >= MAX_PLACES) {
      for (const oldest of this.#places) {
        this.#places.delete(oldest);
        break;
      }
    }
    this.#places.add(place);
    this.#corruptBatches.labels(foundBy).add(1);
    const partition = basename(dirname(path));
    const where = { partition, file: path, position, bytes: end - position, fromOffset, toOffset };
    this.#reporter.error(
      { ...where, foundBy, problem },
      'a segment is damaged: these offsets cannot be read, the others can',
    );
  }

  /** Reports a log that is so damaged that it refuses all requests. */
  outOfService(partition: string, problem: string): void {
    this.#corruptBatches.labels('start').add(1);
    this.#reporter.error({ partition, problem }, 'a log is damaged and out of service');
  }

  /** Reports a bad file whose content is known from elsewhere. */
  rebuilt(kind: DerivedFile, path: string, problem: string): void {
    this.#rebuiltFiles.labels(kind).add(1);
    this.#reporter.warn({ file: path, problem }, rebuiltMessages[kind]);
  }
}

const rebuiltMessages: { readonly [kind in DerivedFile]: string } = {
  index: 'indexes were made anew',
  producers: 'a producer snapshot is not used',
  keys: 'a file of the key index is rebuilt from the log',
  'topic-id': 'a topic id was made anew from the marks',
};

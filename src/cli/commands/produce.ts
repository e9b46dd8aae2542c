import type { Readable } from 'node:stream';
import { type Command, Option } from 'commander';
import type { Timer } from '../../base/env/ports.ts';
import type { ErrorName } from '../../base/model/errors.ts';
import { counted } from '../../base/model/quantities.ts';
import type { Producer, ProducerRecord, RecordMetadata, Scheduled } from '../../client/main.ts';
import { addConnection, type OptionsOf } from '../arguments/declare.ts';
import { duration, durationOrZero, separator, wholeNumber } from '../arguments/option-values.ts';
import { withClient } from '../cluster/connection.ts';
import type { CommandContext } from '../command-context.ts';
import { CommandError, ExitCode, exitCodeOf } from '../exit-code.ts';
import { openInput, readChunks } from '../input/input.ts';
import { parseJsonRecord } from '../input/json-record.ts';
import { LineError, splitKey } from '../input/keyed-line.ts';
import { isBlank, LineReader } from '../input/line-reader.ts';
import { utf8Input } from '../input/utf8-input.ts';
import { AcknowledgementReport } from '../output/acknowledgement-report.ts';
import { formatBytes, formatCount, formatRate, Progress } from '../output/progress.ts';

/** The largest message that a broker takes, unless its settings say otherwise. */
const MAX_LINE_BYTES = 16 * 1024 * 1024;
/** Limits on unacknowledged lines. Above either, reading pauses. */
const MAX_OPEN_LINES = 65_536;
const MAX_OPEN_BYTES = 16 * 1024 * 1024;

/**
 * Time to deliver the pending lines after a signal. A SIGKILL often follows: in Docker, after 10 s.
 */
const LAST_LINES_MS = 5_000;

const PRODUCE_JSON_HELP =
  'With --format json a line is {"key","value","headers","timestamp"}; only the value must be there, and null\n' +
  'deletes the key. A key or value that is not text is stored as its JSON. Headers may be an object, and the\n' +
  'timestamp a time such as 2026-01-31T12:00:00Z. What consume --format json prints can be written to another topic.';

function produceCommand(program: Command) {
  const command = program
    .command('produce')
    .description('write records, one a line of standard input')
    .argument('<TOPIC>')
    .option('--file <F>', 'read this file instead')
    .option('--key-separator <S>', 'what stands between key and value in a line', separator)
    .addOption(
      new Option('--format <F>', 'a line is the value, or JSON as consume prints it')
        .choices(['value', 'json'])
        .default('value'),
    )
    .option('--raw', 'end lines only at a line feed; keep carriage returns and a byte order mark')
    .addOption(
      new Option('--compression <C>', 'how batches are compressed')
        .choices(['none', 'gzip', 'snappy', 'lz4', 'zstd'])
        .default('none'),
    )
    .addOption(
      new Option('--acks <WHO>', 'who must have a record: all replicas in sync, or their leader')
        .choices(['all', 'leader'])
        .default('all'),
    )
    .option('--partition <P>', 'write to this partition only', wholeNumber(0))
    .option(
      '--delay <T>',
      'let the cluster append each record after this time, with that timestamp',
      durationOrZero,
    )
    .addOption(
      new Option('--timeout <T>', 'how long to retry a record')
        .argParser(duration)
        .default(120_000, '120s'),
    )
    .option('--json', 'print {"line":…,"partition":…,"offset":…} per acknowledged record')
    .addHelpText('after', `\n${PRODUCE_JSON_HELP}`);
  return addConnection(command);
}

type ProduceOptions = OptionsOf<typeof produceCommand>;

export function addProduce(program: Command, context: CommandContext): void {
  // Resolves when all are acknowledged. An invalid line is skipped, and reported at the end. After
  // any other failure, or a signal, the command stops reading, and still tries to deliver what it
  // has read.
  produceCommand(program).action(async (topic, options) => {
    if (options.format === 'json' && options.keySeparator !== undefined) {
      throw new CommandError(ExitCode.usage, 'JSON names its key: leave out --key-separator');
    }
    const input = await openInput(options.file, context);
    try {
      await withClient(context, options, async (client) => {
        const { compression, acks, timeout } = options;
        const producer = client.producer({ compression, acks, deliveryTimeoutMs: timeout });
        try {
          await new ProduceRun(topic, options, context, producer).run(input);
        } finally {
          await producer.close();
        }
      });
    } finally {
      input.destroy();
    }
  });
}

/** One run of the command: lines in, records out, acknowledgements back. */
class ProduceRun {
  readonly #topic: string;
  readonly #options: ProduceOptions;
  readonly #context: CommandContext;
  readonly #producer: Producer;
  readonly #separator: Uint8Array | undefined;
  readonly #reader: LineReader;
  /** Fires when nothing more is to be read: after a failure or a signal. */
  readonly #stop = new AbortController();
  readonly #report: AcknowledgementReport | undefined;
  #sentBytes = 0;
  #openLines = 0;
  #openBytes = 0;
  #acknowledged = 0;
  #failedLines = 0;
  #failure: unknown;
  /** The first line, by number, that was not acknowledged. */
  #firstFailedLine = Number.POSITIVE_INFINITY;
  /** The grace period after a signal has expired. */
  #hasGraceExpired = false;
  /** Called when pending lines are settled. */
  #onProgress: (() => void) | undefined;

  constructor(topic: string, options: ProduceOptions, context: CommandContext, producer: Producer) {
    this.#topic = topic;
    this.#options = options;
    this.#context = context;
    this.#producer = producer;
    const { keySeparator, json, raw: keepsReturns = false } = options;
    this.#reader = new LineReader({
      maxLineBytes: MAX_LINE_BYTES,
      keepsReturns,
      onTooLong: (line) => this.#leaveOut(line, `is longer than ${MAX_LINE_BYTES} bytes`),
    });
    this.#separator = keySeparator === undefined ? undefined : Buffer.from(keySeparator);
    if (json) {
      this.#report = new AcknowledgementReport(context.env.timers, context.output, {
        onWritten: (lines, bytes) => this.#settle(lines, bytes),
        onError: (error) => this.#fail(error),
      });
    }
  }

  /** Resolves when every line is acknowledged; rejects with the first failure. */
  async run(input: Readable): Promise<void> {
    const { signal, env, errors } = this.#context;
    const progress = new Progress(env, errors, (elapsedMs) => this.#describe(elapsedMs));
    let lastLines: Timer | undefined;
    const stop = (): void => {
      this.#stop.abort();
      lastLines = env.timers.after(LAST_LINES_MS, () => this.#giveUp());
    };
    signal.addEventListener('abort', stop);
    if (signal.aborted) stop();
    try {
      await this.#sendLines(input);
    } catch (error) {
      this.#fail(error);
    }
    await this.#finish();
    signal.removeEventListener('abort', stop);
    lastLines?.cancel();
    progress.stop();
    if (this.#hasGraceExpired && this.#failedLines > 0) throw this.#interrupted(signal.reason);
    if (this.#failure !== undefined) throw this.#withCounts(this.#failure);
    // All that was read is stored, but the signal came before the end of the input.
    if (this.#stop.signal.aborted) throw signal.reason;
  }

  async #sendLines(input: Readable): Promise<void> {
    const chunks = readChunks(input, this.#stop.signal);
    for await (const chunk of this.#options.raw ? chunks : utf8Input(chunks)) {
      for (const line of this.#reader.lines(chunk)) {
        if (this.#isFull()) await this.#untilNotFull();
        if (this.#stop.signal.aborted) return;
        this.#send(line);
      }
    }
    // A line that a signal cut short is not the last line of the input.
    const last = this.#stop.signal.aborted ? undefined : this.#reader.end();
    if (last !== undefined) this.#send(last);
  }

  /** Lines that wait for a broker fail now. */
  #giveUp(): void {
    this.#hasGraceExpired = true;
    void this.#producer.close({ signal: AbortSignal.abort() }).catch(() => {});
  }

  #interrupted(reason: unknown): CommandError {
    const stored = formatCount(this.#acknowledged);
    const failed = formatCount(this.#failedLines);
    return new CommandError(
      exitCodeOf(reason),
      `${(reason as Error).message} while lines waited for a broker: ${stored} are stored, ${failed} were not acknowledged, the first of them is line ${this.#firstFailedLine}`,
    );
  }

  /** Whoever runs the command again must know that a part of the input is stored. */
  #withCounts(failure: unknown): unknown {
    const [stored, failed] = [this.#acknowledged, this.#failedLines];
    if (stored === 0 && failed <= 1) return failure;
    // Lines that were not acknowledged may be stored, so "0 lines are stored" could be untrue.
    const counts = [
      ...(stored === 0 ? [] : [`${counted(stored, 'line is', 'lines are')} stored`]),
      ...(failed === 0 ? [] : [`${counted(failed, 'line was', 'lines were')} not acknowledged`]),
    ].join(', ');
    const message = `${(failure as Error).message} (${counts})`;
    return new CommandError(exitCodeOf(failure), message, { cause: failure });
  }

  async #untilNotFull(): Promise<void> {
    while (this.#isFull()) await this.#nextProgress();
  }

  #isFull(): boolean {
    return this.#openLines >= MAX_OPEN_LINES || this.#openBytes >= MAX_OPEN_BYTES;
  }

  async #finish(): Promise<void> {
    // The records' own promises report their outcome; the flush only skips the linger time.
    await this.#producer.flush().catch(() => {});
    while (this.#openLines > 0) await this.#nextProgress();
  }

  #nextProgress(): Promise<void> {
    return new Promise((resolve) => {
      this.#onProgress = resolve;
    });
  }

  #send(line: Uint8Array): void {
    const { lineNumber } = this.#reader;
    const bytes = line.length;
    if (this.#options.format === 'json' ? isBlank(line) : this.#separator && bytes === 0) return;
    let record: ProducerRecord<Uint8Array, Uint8Array>;
    try {
      record = this.#recordOf(line);
    } catch (error) {
      if (!(error instanceof LineError)) throw error;
      this.#leaveOut(lineNumber, error.message);
      return;
    }
    this.#openLines++;
    this.#openBytes += bytes;
    this.#sentBytes += bytes;
    this.#store(record).then(
      (stored) => this.#acknowledge(lineNumber, bytes, stored),
      (error: unknown) => {
        this.#failLine(lineNumber, failureOfLine(error, lineNumber));
        if (!isOfOneRecord(error)) this.#stop.abort();
        this.#settle(1, bytes);
      },
    );
  }

  /** A scheduled record gets its timestamp when it arrives. */
  #store(record: ProducerRecord<Uint8Array, Uint8Array>): Promise<RecordMetadata | Scheduled> {
    const { delay: delayMs } = this.#options;
    if (delayMs === undefined) return this.#producer.send(record);
    const { timestampMs: _, ...rest } = record;
    return this.#producer.schedule({ ...rest, delayMs });
  }

  #leaveOut(line: number, problem: string): void {
    this.#failLine(line, new CommandError(ExitCode.failure, `line ${line} ${problem}`));
  }

  #failLine(line: number, error: CommandError): void {
    this.#failedLines++;
    this.#firstFailedLine = Math.min(this.#firstFailedLine, line);
    this.#failure ??= error;
  }

  /** Throws `LineError` if the line is not a valid record. */
  #recordOf(line: Uint8Array): ProducerRecord<Uint8Array, Uint8Array> {
    const { partition, format } = this.#options;
    const topic = this.#topic;
    // Hot path: spreading would cost as much as the producer's work.
    if (format === 'json') {
      const { key, value, headers, timestampMs } = parseJsonRecord(line);
      return { topic, partition, key, value, headers, timestampMs };
    }
    if (this.#separator === undefined) return { topic, partition, value: line };
    const { key, value } = splitKey(line, this.#separator);
    return { topic, partition, key, value };
  }

  #acknowledge(line: number, bytes: number, stored: RecordMetadata | Scheduled): void {
    this.#acknowledged++;
    // With a report, a line stays pending until its acknowledgement is written.
    if (this.#report === undefined) this.#settle(1, bytes);
    else if ('id' in stored) this.#report.add({ line, id: stored.id }, bytes);
    else this.#report.add({ line, partition: stored.partition, offset: stored.offset }, bytes);
  }

  #settle(lines: number, bytes: number): void {
    this.#openLines -= lines;
    this.#openBytes -= bytes;
    const onProgress = this.#onProgress;
    this.#onProgress = undefined;
    onProgress?.();
  }

  /** Keeps what failed first and stops reading. */
  #fail(error: unknown): void {
    this.#failure ??= error;
    this.#stop.abort();
  }

  #describe(elapsedMs: number): string {
    const count = this.#acknowledged;
    const waiting = this.#openLines === 0 ? '' : `, ${formatCount(this.#openLines)} waiting`;
    return `${formatCount(count)} records, ${formatBytes(this.#sentBytes)}, ${formatRate(count, elapsedMs)}${waiting}`;
  }
}

/** Whether the error concerns only one record, so that others may succeed. */
const isOfOneRecord = (error: unknown): boolean =>
  error instanceof Error && 'code' in error && refusals.has(String(error.code));

const refusals: ReadonlySet<string> = new Set<ErrorName>([
  'MESSAGE_TOO_LARGE',
  'RECORD_LIST_TOO_LARGE',
  'INVALID_RECORD',
  'INVALID_TIMESTAMP',
]);

function failureOfLine(cause: unknown, line: number): CommandError {
  const { message, code } = cause as Error & { readonly code?: string };
  const isLate = code === 'DELIVERY_TIMEOUT' || code === 'OUTCOME_UNKNOWN';
  const reason = isLate ? `${message}; --timeout sets how long a record is tried` : message;
  return new CommandError(exitCodeOf(cause), `line ${line}: ${reason}`, { cause });
}

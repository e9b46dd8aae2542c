import { printable } from '../../../base/model/printable.ts';
import { BRIEFLY, orNothing } from '../../../client/admin/briefly.ts';
import { errorText } from '../../../client/error-text.ts';
import { impactsOfFilling } from '../../../tools/operations/queue-impact.ts';
import { type Append, appendsOf, isMarker } from '../../../tools/operations/stores/appends.ts';
import { exposureOfCopy } from '../../../tools/operations/stores/copy-exposure.ts';
import {
  type CopyPlan,
  closeStore,
  endsOf,
  isClosed,
  openWholeStore,
  planCopy,
  StoreCopy,
} from '../../../tools/operations/stores/copy-store.ts';
import type { Filling, Target } from '../../../tools/operations/stores/filling.ts';
import { beginImport } from '../../../tools/operations/stores/import-events.ts';
import type { Store, StoreDeps } from '../../../tools/operations/stores/store.ts';
import { type ConnectionOptions, withClient } from '../../cluster/connection.ts';
import type { AdminOptions } from '../../cluster/with-admin.ts';
import type { CommandContext } from '../../command-context.ts';
import { CommandError, ExitCode, exitCodeOf } from '../../exit-code.ts';
import { EventLines, linesOf, MarkedLines, versionIn } from '../../input/event-lines.ts';
import { openInput, readChunks } from '../../input/input.ts';
import { LineError } from '../../input/keyed-line.ts';
import { isBlank, LineReader } from '../../input/line-reader.ts';
import { utf8Input } from '../../input/utf8-input.ts';
import { formatCount, formatRate, Progress } from '../../output/progress.ts';
import { confirm } from '../../warnings/confirm.ts';
import { warnOfImpact } from '../../warnings/warn-of-impact.ts';

interface TargetOptions extends AdminOptions {
  readonly partitions?: number;
  readonly replicationFactor?: number;
  readonly config?: Readonly<Record<string, string>>;
}

interface CopyOptions extends TargetOptions {
  readonly keepOpen?: boolean;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

interface ExportOptions extends ConnectionOptions {
  readonly close?: boolean;
}

interface ImportOptions extends TargetOptions {
  readonly file?: string;
  readonly snapshots?: boolean;
  readonly count?: number;
  readonly above?: number;
}

/** JSON may take six bytes for one of the largest value. */
const MAX_LINE_BYTES = 96 * 1024 * 1024;

const JSON_LINES =
  'give one object in each line, as "jq -c" prints it, or "psql -At" for a SELECT without COPY';

const events = (count: number): string => `${formatCount(count)} event${count === 1 ? '' : 's'}`;

function withStores(
  context: CommandContext,
  options: ConnectionOptions,
  work: (deps: StoreDeps) => Promise<void>,
): Promise<void> {
  const { signal, errors } = context;
  const warn = (text: string): void => errors.tell(`warning: ${printable(text)}\n`);
  return withClient(context, options, (client) => work({ client, signal, warn }));
}

async function withProgress(
  { env, errors }: CommandContext,
  describe: (elapsedMs: number) => string,
  work: () => Promise<void>,
): Promise<void> {
  const progress = new Progress(env, errors, describe, { isLogged: true });
  await work().finally(() => progress.stop());
}

const targetOf = (name: string, options: TargetOptions): Target => ({
  name,
  partitionCount: options.partitions,
  replicationFactor: options.replicationFactor,
  configs: options.config,
});

export function copyEvents(
  from: string,
  to: string,
  options: CopyOptions,
  context: CommandContext,
): Promise<void> {
  const { output, errors } = context;
  return withStores(context, options, async (deps) => {
    const plan = await planCopy(deps, from, targetOf(to, options));
    const { partitionCount } = plan.target;
    const warned = await warnOfImpact(await queueImpacts(deps, plan), options, context);
    const print = (text: string, json: object): Promise<void> =>
      options.json
        ? output.writeJson({ from, to, partitionCount, ...json, ...warned })
        : output.write(`${text}\n`);
    if (plan.isDone) return await print(`${from} is copied to ${to} already`, { isDone: true });
    const intent = `copy ${from} (partitions: ${plan.old.topic.partitionCount}) to ${to} (partitions: ${partitionCount})`;
    for (const warning of warningsOf(plan)) deps.warn(warning);
    const exposure = await exposureOfCopy(deps, plan);
    if (exposure !== undefined) {
      deps.warn(exposure);
      if (!options.dryRun && !options.yes) await confirm(options, context);
    }
    if (options.dryRun) return await print(`would ${intent}`, { isDone: false });
    const copy = new StoreCopy(deps, plan);
    const describe = (): string =>
      `${copy.step}: ${to} has ${events(copy.count)}, about ${formatCount(copy.left)} to go`;
    try {
      await withProgress(context, describe, () => copy.run({ keepsOpen: options.keepOpen }));
    } catch (error) {
      if (copy.step === 'closing')
        errors.tell(
          `warning: ${from} may be closed while ${to} is not open; run the command again, or go back with: varve topic alter ${from} --config allowed.writes=all\n`,
        );
      throw error;
    }
    const { count, splitAppends, firstOffset: firstVersion } = copy;
    warnOfSplits(deps, splitAppends);
    const isDone = copy.step === 'done';
    if (isDone) await warnOfLeftovers(deps, from, to);
    const state = isDone
      ? `${from} is closed; switch your programs to ${to}`
      : `run the command without --keep-open to close ${from} and open ${to}`;
    await print(`${to} has ${events(count)}, from version ${firstVersion} on; ${state}`, {
      isDone,
      events: count,
      splitAppends,
      firstVersion,
    });
  });
}

async function queueImpacts({ client }: StoreDeps, { old, existing }: CopyPlan) {
  if (existing === undefined || existing.topic.configs['copy.source']) return [];
  const queues = (await orNothing(client.admin().listQueues(BRIEFLY))) ?? [];
  return impactsOfFilling(old.topic.name, existing.topic.name, queues);
}

/** The operator must still act on these once the old store is closed. */
async function warnOfLeftovers(deps: StoreDeps, from: string, to: string): Promise<void> {
  const admin = deps.client.admin();
  deps.warn(`an erasure in ${to} does not reach ${from}; purge ${from} when you no longer need it`);
  // The operator may lack the right to see queues.
  for (const { name, topics } of (await orNothing(admin.listQueues(BRIEFLY))) ?? []) {
    if (!topics.includes(from)) continue;
    deps.warn(
      `the workers of queue ${name} need the right to read ${from} until you run: varve queue alter ${name} --remove-topic ${from}`,
    );
    const queue = await orNothing(admin.describeQueue(name, BRIEFLY));
    if (queue && queue.waiting + queue.running + queue.retrying > 0)
      deps.warn(
        `queue ${name} may have unfinished jobs in ${from}; let its workers finish them before you purge ${from}, and let them write to ${to}`,
      );
  }
}

function* warningsOf({ old, target, existing, hasGrown }: CopyPlan): Generator<string> {
  const { name: from, partitionCount } = old.topic;
  if (hasGrown)
    yield `${from} has got records since it was copied, which ${target.name} lacks; a group with offsets in both stores gets them from both`;
  if (partitionCount % target.partitionCount !== 0)
    yield `an append across keys is split if its keys part in ${target.name}, and appendMany refuses such keys there`;
  yield `snapshots and rights stay with ${from}, and projections rebuild; queues and groups of ${from} get no new event until you give them ${target.name}, where they continue after the copied ones`;
  if (existing === undefined && isClosed(old) && !target.configs?.['allowed.writes'])
    yield `${from} is closed already, so ${target.name} gets the allowed.writes of a new store. If ${from} was copied before, ${target.name} will lack the events written to that copy`;
  if (existing !== undefined && !existing.topic.configs['copy.source'])
    yield `${target.name} exists, and keeps its own settings; a group that has begun to read it gets all copied events`;
}

function warnOfSplits({ warn }: StoreDeps, count: number): void {
  if (count > 0) warn(`appends across keys that this run has split: ${formatCount(count)}`);
}

export function exportEvents(
  name: string,
  options: ExportOptions,
  context: CommandContext,
): Promise<void> {
  return withStores(context, options, async (deps) => {
    const store = await openWholeStore(deps, name);
    const ends = await (options.close ? closeStore(store) : endsOf(store));
    if (!options.close && !isClosed(store))
      deps.warn(`${name} is open, and the export lacks later events; --close closes it first`);
    await printEvents(store, ends, context);
  });
}

async function printEvents(store: Store, ends: number[], context: CommandContext): Promise<void> {
  let count = 0;
  let partition = 0;
  const describe = (elapsedMs: number): string =>
    `exporting partition ${partition + 1} of ${ends.length}: ${events(count)}, ${formatRate(count, elapsedMs)}`;
  const lines = new MarkedLines();
  const printAll = async (appends: readonly Append[]): Promise<void> => {
    let text = '';
    for (const append of appends) {
      text += linesOf(partition, append);
      count += append.length;
    }
    await context.output.write(Buffer.from(lines.add(text)));
  };
  const print = async (): Promise<void> => {
    for (const [index, end] of ends.entries()) {
      partition = index;
      let from = 0;
      for await (const piece of store.read(partition, from, end)) {
        await printAll(appendsOf(piece, from, end, store.idsFromMs));
        from = piece.nextOffset;
      }
    }
    // An erasure during the export has hidden only a part of its key's events.
    for (const [index, end] of (await endsOf(store)).entries()) {
      partition = index;
      for await (const piece of store.read(partition, ends[index]!, end)) {
        const later = appendsOf({ ...piece, erasedOffsets: [] }, ends[index]!, end, 0).flat();
        await printAll(later.filter(isMarker).map((marker) => [marker]));
      }
    }
    await context.output.write(Buffer.from(lines.end(count)));
  };
  // On a terminal the progress would stand among the events.
  await (context.output.isTerminal ? print() : withProgress(context, describe, print));
  context.errors.tell(`exported ${count} events\n`);
}

export async function importEvents(
  name: string,
  options: ImportOptions,
  context: CommandContext,
): Promise<void> {
  const { output, signal } = context;
  const input = await openInput(options.file, context);
  const { above = 0, snapshots = false } = options;
  await withStores(context, options, async (deps) => {
    const begin = async (version: number): Promise<Filling> => {
      const settings = { above: Math.max(above, version), snapshots };
      const filling = await beginImport(deps, targetOf(name, options), settings);
      if (filling.count > 0)
        deps.warn(`${name} has ${events(filling.count)} already, which keep their timestamps`);
      return filling;
    };
    const intake = new Intake(begin, context);
    const describe = (elapsedMs: number): string =>
      `importing: read ${events(intake.count)}, ${formatRate(intake.count, elapsedMs)}`;
    await withProgress(context, describe, async () => {
      try {
        await intake.readAll(utf8Input(readChunks(input, signal)));
        checkWhole(intake, options.count);
        await intake.filling!.finish();
      } catch (cause) {
        if (signal.aborted || intake.filling?.isClaimed !== true) throw cause;
        const message = `${errorText(cause)}; ${name} stays closed until the command is run again with the whole input`;
        throw new CommandError(exitCodeOf(cause), message, { cause });
      }
    });
    const { count, splitAppends, firstOffset: firstVersion } = intake.filling!;
    warnOfSplits(deps, splitAppends);
    if (intake.blanks > 0)
      deps.warn(`${events(intake.blanks)} without a value, which a reader of JSON refuses`);
    if (options.json) await output.writeJson({ name, events: count, splitAppends, firstVersion });
    else await output.write(`${name} has ${events(count)}, from version ${firstVersion} on\n`);
  }).finally(() => input.destroy());
}

/** A command that fails before a pipe ends the input early. */
function checkWhole({ count, lacksLines }: Intake, expected: number | undefined): void {
  if (count === 0) throw new CommandError(ExitCode.usage, 'the input has no event');
  if (count !== (expected ?? count))
    throw new CommandError(ExitCode.failure, `the input has ${events(count)}, not ${expected}`);
  if (lacksLines && expected === undefined)
    throw new CommandError(
      ExitCode.failure,
      `the input is an export that lacks some of its lines; export again, or give --count ${count} if you have removed them`,
    );
}

/** Takes lines into a store, which it makes at the first one. */
class Intake {
  filling: Filling | undefined;
  readonly #begin: (firstVersion: number) => Promise<Filling>;
  readonly #context: CommandContext;
  #lines: EventLines | undefined;
  readonly #reader = new LineReader({
    maxLineBytes: MAX_LINE_BYTES,
    keepsReturns: false,
    onTooLong(number) {
      throw badLine(number, `has more than ${MAX_LINE_BYTES} bytes`);
    },
  });

  constructor(begin: (firstVersion: number) => Promise<Filling>, context: CommandContext) {
    this.#begin = begin;
    this.#context = context;
  }

  get count(): number {
    return this.#lines?.count ?? 0;
  }

  get blanks(): number {
    return this.#lines?.blanks ?? 0;
  }

  get lacksLines(): boolean {
    return this.#lines?.lacksLines ?? false;
  }

  async readAll(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    for await (const chunk of chunks) await this.#take(this.#reader.lines(chunk));
    // A signal ends the input early.
    this.#context.signal.throwIfAborted();
    const last = this.#reader.end();
    if (last !== undefined) await this.#take([last]);
    const append = this.#lines?.end();
    if (append !== undefined) this.filling!.add(0, append);
  }

  async #take(lines: Iterable<Uint8Array>): Promise<void> {
    for (const line of lines) {
      if (isBlank(line)) continue;
      this.#lines ??= await this.#open(line);
      try {
        const append = this.#lines.take(line);
        if (append !== undefined) this.filling!.add(0, append);
      } catch (error) {
        if (!(error instanceof LineError)) throw error;
        const advice = error.cause instanceof SyntaxError ? `; ${JSON_LINES}` : '';
        throw badLine(this.#reader.lineNumber, error.message + advice);
      }
    }
    await this.filling?.pace();
  }

  async #open(first: Uint8Array): Promise<EventLines> {
    this.filling = await this.#begin(versionIn(first));
    const { firstOffset: firstVersion, store } = this.filling;
    const { maxAppendBytes } = store.topic;
    return new EventLines({ clock: this.#context.env.clock, firstVersion, maxAppendBytes });
  }
}

const badLine = (number: number, problem: string): CommandError =>
  new CommandError(ExitCode.failure, `line ${number} ${problem}`);

import { CorruptError } from '../../src/base/codec/reader.ts';
import { FileTree } from '../../src/base/env/file-tree.ts';
import { MemoryFiles } from '../../src/base/env/memory-files.ts';
import type { Clock, FileSystem } from '../../src/base/env/ports.ts';
import { type Offset, partitionName } from '../../src/base/model/ids.ts';
import { decodeCheckpoints, type LogCheckpoint } from '../../src/core/log/format/checkpoints.ts';
import {
  CHECKPOINT_FILE,
  EPOCHS_FILE,
  offsetFile,
  parseFolder,
  parseOffsetFile,
} from '../../src/core/log/format/file-names.ts';
import { type Finding, readBatches, verifyFolder } from '../../src/core/log/recovery/inspect.ts';
import { recoverSwaps } from '../../src/core/log/segment/segment-swap.ts';
import { HardStateFile } from '../../src/core/quorum/storage/hard-state-file.ts';

/**
 * A batch that begins later has an entry in the offset index, or one before it has: the largest
 * interval.
 */
const SURELY_INDEXED_POSITION = 4096;

/** Looks at the data directory from outside, in no time, and changes nothing. */
export class DiskInspection {
  #files: FileSystem;
  readonly #clock: Clock;
  readonly #path: string;

  constructor(path: string, tree: FileTree, clock: Clock) {
    this.#files = new MemoryFiles(clock, tree);
    this.#clock = clock;
    this.#path = path;
  }

  /**
   * Up to which entry of the metadata the file `hard-state` vouches for the store; -1 if it is not
   * there.
   */
  async vouchedIndex(): Promise<number> {
    const file = await HardStateFile.open(this.#files, this.#path);
    if (file === undefined) return -1;
    await file.close();
    return file.state.last.index;
  }

  /**
   * What the checkpoints vouch for and is not on the disk, and small files that are neither old nor
   * new.
   */
  async afterCrash(): Promise<string[]> {
    if ((await this.#files.stat(this.#path)) === undefined) return [];
    await this.#finishSwaps();
    const findings: string[] = [];
    for (const name of await this.#files.list(this.#path)) {
      if (parseFolder(name)?.kind === 'partition') findings.push(...(await this.#epochs(name)));
    }
    for (const checkpoint of await this.#checkpoints(findings)) {
      const name = partitionName(checkpoint.topicPartition);
      // Its topic was deleted, and the checkpoints are written after that.
      if ((await this.#files.stat(`${this.#path}/${name}`)) === undefined) continue;
      findings.push(...(await this.#belowMark(name, checkpoint)));
    }
    return findings;
  }

  /** What is not in order after a clean stop. */
  async afterCleanStop(options: {
    /** Folders of partitions that may be there. */
    readonly folders: ReadonlySet<string>;
    /** Of folders whose topic has a limit of bytes: at least so many must be left. */
    readonly leastBytes: ReadonlyMap<string, number>;
  }): Promise<string[]> {
    const findings = await this.afterCrash();
    for (const name of await this.#files.list(this.#path)) {
      const folder = parseFolder(name);
      if (folder === undefined) continue;
      if (folder.kind !== 'partition' || !options.folders.has(name)) {
        findings.push(`the folder ${name} is of no topic`);
        continue;
      }
      for await (const finding of verifyFolder(this.#files, `${this.#path}/${name}`)) {
        findings.push(describe(name, finding));
      }
      const bytes = await this.#segmentBytes(name);
      const least = options.leastBytes.get(name) ?? 0;
      if (bytes < least) findings.push(`${name} has ${bytes} bytes left of at least ${least}`);
    }
    return findings;
  }

  /** Looks at a copy from now on, if a crash has interrupted the swap of compacted segments. */
  async #finishSwaps(): Promise<void> {
    const paths = (await this.#files.list(this.#path)).map((name) => `${this.#path}/${name}`);
    const swapped: string[] = [];
    for (const path of paths) {
      if ((await this.#files.stat(path))?.kind !== 'directory') continue;
      const names = await this.#files.list(path);
      if (names.some((name) => name.endsWith('.swap'))) swapped.push(path);
    }
    if (swapped.length === 0) return;
    const copy = new MemoryFiles(this.#clock, new FileTree());
    await copyFolder(this.#files, copy, this.#path);
    for (const path of swapped) await recoverSwaps(copy, path, SURELY_INDEXED_POSITION / 2);
    this.#files = copy;
  }

  async #checkpoints(findings: string[]): Promise<LogCheckpoint[]> {
    const path = `${this.#path}/${CHECKPOINT_FILE}`;
    if ((await this.#files.stat(path)) === undefined) return [];
    try {
      return [...decodeCheckpoints(await this.#files.readFile(path)).logs.values()];
    } catch (error) {
      if (!(error instanceof CorruptError)) throw error;
      findings.push(`${CHECKPOINT_FILE} is torn: ${error.message}`);
      return [];
    }
  }

  async #belowMark(name: string, checkpoint: LogCheckpoint): Promise<string[]> {
    const folder = `${this.#path}/${name}`;
    const first = await this.#firstBase(name, checkpoint);
    const findings: string[] = [];
    let nextOffset: Offset | undefined;
    let markedBytes = 0;
    const indexed = new Set<Offset>();
    const timed = new Set<Offset>();
    for await (const found of readBatches(this.#files, folder)) {
      const base = parseOffsetFile(found.file)!.at;
      const isAbove = base === checkpoint.segmentBase && found.position >= checkpoint.position;
      if (base < first || base > checkpoint.segmentBase || isAbove) continue;
      if ('problem' in found) {
        findings.push(describe(name, found));
        continue;
      }
      const { baseOffset, nextOffset: next, sizeInBytes } = found.batch;
      if (nextOffset !== undefined && nextOffset !== baseOffset) {
        findings.push(`${name}: ${nextOffset} is followed by ${baseOffset}`);
      }
      nextOffset = next;
      if (found.batch.recordCount > 0) timed.add(base);
      if (found.position > SURELY_INDEXED_POSITION) indexed.add(base);
      if (base === checkpoint.segmentBase) markedBytes = found.position + sizeInBytes;
    }
    const end = nextOffset ?? checkpoint.endOffset;
    if (end !== checkpoint.endOffset || markedBytes !== checkpoint.position) {
      findings.push(
        `${name} is marked durable up to offset ${checkpoint.endOffset}, byte ${checkpoint.position} of segment ${checkpoint.segmentBase}, and ends at offset ${end}, byte ${markedBytes}`,
      );
    }
    return [
      ...findings,
      ...(await this.#finishedSegments(name, checkpoint, { first, indexed, timed })),
    ];
  }

  /** The first segment that the checkpoint leans on; those before it were being deleted. */
  async #firstBase(name: string, checkpoint: LogCheckpoint): Promise<Offset> {
    const start = Math.min(checkpoint.logStartOffset, checkpoint.segmentBase);
    const bases = (await this.#files.list(`${this.#path}/${name}`))
      .map(parseOffsetFile)
      .filter((parsed) => parsed?.suffix === '.log' && parsed.at <= start)
      .map((parsed) => parsed!.at);
    return bases.at(-1) ?? checkpoint.segmentBase;
  }

  /** Indexes and producer snapshots of segments that are marked as finished. */
  async #finishedSegments(
    name: string,
    checkpoint: LogCheckpoint,
    {
      first,
      indexed,
      timed,
    }: {
      readonly first: Offset;
      readonly indexed: ReadonlySet<Offset>;
      readonly timed: ReadonlySet<Offset>;
    },
  ): Promise<string[]> {
    const folder = `${this.#path}/${name}`;
    const names = await this.#files.list(folder);
    const findings: string[] = [];
    const isFinished = (base: Offset): boolean => base >= first && base < checkpoint.finishedBefore;
    const bases = names.map(parseOffsetFile).filter((parsed) => parsed?.suffix === '.log');
    for (const [at, parsed] of bases.entries()) {
      if (!isFinished(parsed!.at)) continue;
      const base = parsed!.at;
      const end = bases[at + 1]?.at ?? checkpoint.finishedBefore;
      const least: [string, number][] = [
        [offsetFile(base, '.timeindex'), timed.has(base) ? 1 : 0],
        [offsetFile(base, '.index'), indexed.has(base) ? 1 : 0],
        [offsetFile(end, '.producers'), 1],
        [offsetFile(end, '.snapshot'), 1],
      ];
      for (const [file, bytes] of least) {
        const size = names.includes(file) ? await this.#size(folder, file) : -1;
        if (size < bytes) findings.push(`${name}/${file} of a finished segment has ${size} bytes`);
      }
    }
    for await (const finding of verifyFolder(this.#files, folder)) {
      const { at, suffix } = parseOffsetFile(finding.file)!;
      if (suffix !== '.log' && isFinished(at)) findings.push(describe(name, finding));
    }
    return findings;
  }

  /** `leader-epoch-checkpoint` as Kafka writes it: version, count, and as many lines. */
  async #epochs(name: string): Promise<string[]> {
    const path = `${this.#path}/${name}/${EPOCHS_FILE}`;
    if ((await this.#files.stat(path)) === undefined) return [];
    const text = new TextDecoder().decode(await this.#files.readFile(path));
    const [version, count, ...lines] = text.split('\n');
    const entries = lines.filter((line) => /^\d+ \d+$/.test(line));
    if (
      version === '0' &&
      Number(count) === entries.length &&
      lines.length === entries.length + 1
    ) {
      return [];
    }
    return [`${name}/${EPOCHS_FILE} is torn: ${JSON.stringify(text)}`];
  }

  async #size(folder: string, file: string): Promise<number> {
    return (await this.#files.stat(`${folder}/${file}`))?.size ?? -1;
  }

  async #segmentBytes(name: string): Promise<number> {
    const folder = `${this.#path}/${name}`;
    let bytes = 0;
    for (const file of await this.#files.list(folder)) {
      if (!file.endsWith('.log')) continue;
      bytes += await this.#size(folder, file);
    }
    return bytes;
  }
}

async function copyFolder(from: FileSystem, to: FileSystem, path: string): Promise<void> {
  await to.makeDirectory(path);
  for (const name of await from.list(path)) {
    const inner = `${path}/${name}`;
    if ((await from.stat(inner))?.kind === 'directory') {
      await copyFolder(from, to, inner);
      continue;
    }
    const file = await to.open(inner, 'create');
    await file.write(0, [await from.readFile(inner)]);
    await file.close();
  }
}

const describe = (folder: string, { file, position, problem }: Finding): string =>
  `${folder}/${file}${position < 0 ? '' : ` at byte ${position}`}: ${problem}`;

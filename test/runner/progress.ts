import type { Reporter, TestModule, TestSpecification } from 'vitest/node';

const LINE_EVERY_MS = 20_000;
const SLOWEST_SHOWN = 3;

/** Prints a line of progress now and then, and in the end the slowest files and skipped tests. */
export class ProgressReporter implements Reporter {
  #done = 0;
  #timer: NodeJS.Timeout | undefined;

  onTestRunStart({ length }: readonly TestSpecification[]): void {
    const print = (): void => console.log(`${this.#done} of ${length} files done`);
    this.#timer = setInterval(print, LINE_EVERY_MS).unref();
  }

  onTestModuleEnd(): void {
    this.#done++;
  }

  onTestRunEnd(files: readonly TestModule[]): void {
    clearInterval(this.#timer);
    const slowest = files.toSorted((a, b) => secondsOf(b) - secondsOf(a)).slice(0, SLOWEST_SHOWN);
    for (const file of slowest)
      console.log(`slowest: ${file.relativeModuleId}, ${secondsOf(file).toFixed(1)} s`);
    for (const file of files)
      for (const { name } of file.children.allTests('skipped'))
        console.log(`skipped: ${file.relativeModuleId}: ${name}`);
  }
}

const secondsOf = (file: TestModule): number => file.diagnostic().duration / 1000;

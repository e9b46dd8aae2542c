import type { Background } from '../../../base/telemetry/background.ts';

/** A load that is under way takes ten times the memory of a resting partition. */
const AT_A_TIME = 512;

export interface Loader {
  /** One attempt. For another, the loader joins the line again. */
  load(): Promise<void>;
}

/** Lets the partitions of all queues load in turn. Unlike at a semaphore, waiting costs no promise. */
export class LoadLine {
  readonly #background: Background;
  #arrived: Loader[] = [];
  /** The next one last. */
  #next: Loader[] = [];
  #running = 0;

  constructor(background: Background) {
    this.#background = background;
  }

  add(loader: Loader): void {
    this.#arrived.push(loader);
    if (this.#running < AT_A_TIME) this.#background('lead a partition of a queue', this.#run());
  }

  async #run(): Promise<void> {
    this.#running++;
    try {
      for (let loader = this.#take(); loader !== undefined; loader = this.#take())
        await loader.load();
    } finally {
      this.#running--;
    }
  }

  #take(): Loader | undefined {
    if (this.#next.length === 0) [this.#next, this.#arrived] = [this.#arrived.reverse(), []];
    return this.#next.pop();
  }
}

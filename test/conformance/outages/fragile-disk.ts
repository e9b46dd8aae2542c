import { rmSync, statfsSync, truncateSync, writeFileSync } from 'node:fs';
import { execute } from '../command.ts';

/** The image takes only what is written. */
const SIZE_BYTES = 64 * 1024 ** 3;
/** Less than a broker keeps free on a disk of that size. */
const LEFT_BYTES = 512 * 1024 ** 2;
/** EXT4_IOC_SHUTDOWN, which writes nothing more, not even the journal of the file system. */
const SHUT_DOWN = `
import fcntl, os, struct, sys
fcntl.ioctl(os.open(sys.argv[1], os.O_RDONLY), 0x8004587D, struct.pack("I", 2))
`;

/** A file system in a file, with a power switch: only what was fsynced outlives it for certain. */
export class FragileDisk implements AsyncDisposable {
  readonly #image: string;
  readonly #path: string;

  private constructor(image: string, path: string) {
    this.#image = image;
    this.#path = path;
  }

  /** @param path an empty folder, which shows what is on it */
  static async mounted(image: string, path: string): Promise<FragileDisk> {
    writeFileSync(image, '');
    truncateSync(image, SIZE_BYTES);
    await execute('mkfs.ext4', ['-q', '-E', 'lazy_journal_init=1', image]);
    const disk = new FragileDisk(image, path);
    await disk.#mount();
    return disk;
  }

  /** Another program takes nearly all free space. */
  async fill(): Promise<void> {
    const { bavail, bsize } = statfsSync(this.#path);
    await execute('fallocate', ['-l', `${bavail * bsize - LEFT_BYTES}`, `${this.#path}/ballast`]);
  }

  /** It gives the space back. */
  free(): void {
    rmSync(`${this.#path}/ballast`);
  }

  /** From now on every write fails. */
  async cutPower(): Promise<void> {
    await execute('python3', ['-c', SHUT_DOWN, this.#path]);
  }

  /**
   * Shows what is left. Nobody may use the disk any more, nor have begun a mount namespace since it
   * was mounted: that would hold on to the file system that has no power.
   */
  async restorePower(): Promise<void> {
    await execute('umount', [this.#path]);
    await this.#mount();
    // Fails in that case, so that no node gets the blame.
    writeFileSync(`${this.#path}/powered`, 'yes');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await execute('umount', [this.#path]);
  }

  async #mount(): Promise<void> {
    await execute('mount', ['-o', 'loop,noinit_itable', this.#image, this.#path]);
  }
}

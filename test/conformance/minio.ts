import { mkdirSync } from 'node:fs';
import { freePort } from '../support/ports.ts';
import { installOnce } from './cache.ts';
import { execute } from './command.ts';
import { Daemon, get } from './deploy/tools.ts';
import { DOMAIN, PASSWORD, S3Server, USER } from './s3-server.ts';

const PACKAGE = 'minio-server=2025.01.20.14.49.07';

/** Returns the folder of the package's programs. */
export async function fromCondaForge(name: string, spec: string): Promise<string> {
  const installed = await installOnce(name, spec, async (target) => {
    const options = ['--yes', '--quiet', '--prefix', `${target}/env`, '--channel', 'conda-forge'];
    await execute('micromamba', ['create', ...options, '--override-channels', spec]);
  });
  return `${installed}/env/bin`;
}

/** It keeps its data and address through a kill. */
export class Minio extends S3Server {
  readonly #command: readonly string[];
  #daemon: Daemon | undefined;

  private constructor(program: string, folder: string, address: string) {
    super(address, () => this.kill());
    this.#command = [
      // It gets none of the user's variables, and asks nobody for updates.
      ...['env', '-i', `HOME=${folder}`, 'MINIO_UPDATE=off', 'MINIO_BROWSER=off'],
      ...[`MINIO_ROOT_USER=${USER}`, `MINIO_ROOT_PASSWORD=${PASSWORD}`, `MINIO_DOMAIN=${DOMAIN}`],
      ...[program, 'server', '--quiet', '--address', address, `${folder}/data`],
    ];
  }

  /** @throws MissingToolchainError if it cannot be installed */
  static async started(folder: string, bucket: string): Promise<Minio> {
    const programs = await fromCondaForge('minio', PACKAGE);
    // MinIO takes a folder for a bucket.
    mkdirSync(`${folder}/data/${bucket}`, { recursive: true });
    const minio = new Minio(`${programs}/minio`, folder, `127.0.0.1:${await freePort()}`);
    await minio.start();
    return minio;
  }

  async start(): Promise<void> {
    this.#daemon = new Daemon(this.#command);
    try {
      await this.#daemon.ready(() => get(`${this.url}/minio/health/cluster`));
    } catch (error) {
      await this.kill();
      throw error;
    }
  }

  async kill(): Promise<void> {
    await this.#daemon?.stop('SIGKILL');
  }
}

import { strictEqual } from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import { AwsClient } from 'aws4fetch';
import { nodeHttp } from '../../src/env/http-request.ts';
import { NodeRandom } from '../../src/env/node-random.ts';
import { NodeTimers } from '../../src/env/node-timers.ts';
import { S3Store } from '../../src/object-store/s3-store.ts';
import type { Destination } from '../support/backup-drill.ts';
import { freePort } from '../support/ports.ts';
import { installOnce } from './cache.ts';
import { execute } from './command.ts';
import { Daemon, get } from './deploy/tools.ts';

const PACKAGE = 'minio-server=2025.01.20.14.49.07';
export const [USER, PASSWORD] = ['varve-test', 'only-for-this-test'];
/** MinIO also serves `BUCKET.s3.test`. No resolver knows that name. */
export const DOMAIN = 's3.test';

type Variables = Readonly<Record<string, string>>;

export interface S3Server extends AsyncDisposable {
  destination(location: string, more?: Variables): Destination;
}

/** Returns the folder of the package's programs. */
export async function fromCondaForge(name: string, spec: string): Promise<string> {
  const installed = await installOnce(name, spec, async (target) => {
    const options = ['--yes', '--quiet', '--prefix', `${target}/env`, '--channel', 'conda-forge'];
    await execute('micromamba', ['create', ...options, '--override-channels', spec]);
  });
  return `${installed}/env/bin`;
}

export function destinationAt(url: string, location: string, more: Variables = {}): Destination {
  const variables = {
    AWS_ACCESS_KEY_ID: USER,
    AWS_SECRET_ACCESS_KEY: PASSWORD,
    AWS_SESSION_TOKEN: '',
    AWS_ENDPOINT_URL_S3: url,
    AWS_REGION: 'us-east-1',
    ...more,
  };
  const env = { timers: new NodeTimers({ keepProcess: true }), random: new NodeRandom() };
  return { variables, store: new S3Store(location, { ...env, http: nodeHttp, variables }) };
}

/** A real server of S3's protocol on the loopback. It keeps its data and address through a kill. */
export class Minio implements S3Server {
  readonly url: string;
  readonly #command: readonly string[];
  #daemon: Daemon | undefined;

  private constructor(program: string, folder: string, address: string) {
    this.url = `http://${address}`;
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

  /** A request that a `Store` does not make. */
  async request(path: string, init: RequestInit = {}): Promise<string> {
    const keys = { accessKeyId: USER, secretAccessKey: PASSWORD };
    const client = new AwsClient({ ...keys, service: 's3', region: 'us-east-1' });
    const response = await client.fetch(`${this.url}/${path}`, init);
    const text = await response.text();
    strictEqual(response.status, 200, text);
    return text;
  }

  async enableVersioning(bucket: string): Promise<void> {
    const body = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
    await this.request(`${bucket}?versioning`, { method: 'PUT', body });
  }

  async kill(): Promise<void> {
    await this.#daemon?.stop('SIGKILL');
  }

  destination(location: string, more?: Variables): Destination {
    return destinationAt(this.url, location, more);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.kill();
  }
}

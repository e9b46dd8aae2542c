import { strictEqual } from 'node:assert/strict';
import { hash } from 'node:crypto';
import { AwsClient } from 'aws4fetch';
import { type Http, nodeHttp } from '../../src/base/env/http-request.ts';
import { NodeRandom } from '../../src/base/env/node-random.ts';
import { NodeTimers } from '../../src/base/env/node-timers.ts';
import { S3Store } from '../../src/base/object-store/s3-store.ts';
import type { Destination } from '../support/backup-drill.ts';

export const [USER, PASSWORD] = ['varve-test', 'only-for-this-test'];
/** MinIO and Ceph also serve `BUCKET.s3.test`. No resolver knows that name. */
export const DOMAIN = 's3.test';

/** A real server of S3's protocol on the loopback. */
export class S3Server implements AsyncDisposable {
  readonly url: string;
  readonly [Symbol.asyncDispose]: () => Promise<void>;

  constructor(address: string, stop: () => Promise<void>) {
    this.url = `http://${address}`;
    this[Symbol.asyncDispose] = stop;
  }

  destination(
    location: string,
    more: Readonly<Record<string, string>> = {},
    http: Http = nodeHttp,
  ): Destination {
    const variables = {
      AWS_ACCESS_KEY_ID: USER,
      AWS_SECRET_ACCESS_KEY: PASSWORD,
      AWS_SESSION_TOKEN: '',
      AWS_ENDPOINT_URL_S3: this.url,
      AWS_REGION: 'us-east-1',
      ...more,
    };
    const env = { timers: new NodeTimers({ keepProcess: true }), random: new NodeRandom() };
    return { variables, store: new S3Store(location, { ...env, http, variables }) };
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

  async createVersioned(bucket: string): Promise<void> {
    await this.request(bucket, { method: 'PUT' });
    await this.enableVersioning(bucket);
  }

  async enableVersioning(bucket: string): Promise<void> {
    const body = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';
    await this.request(`${bucket}?versioning`, { method: 'PUT', body });
  }

  /** @param rules the filter and the actions of each lifecycle rule, by its id */
  async setRules(bucket: string, rules: Readonly<Record<string, string>>): Promise<void> {
    const all = Object.entries(rules).map(
      ([id, rule]) => `<Rule><ID>${id}</ID><Status>Enabled</Status>${rule}</Rule>`,
    );
    const body = `<LifecycleConfiguration>${all.join('')}</LifecycleConfiguration>`;
    const headers = { 'content-md5': hash('md5', body, 'base64') };
    await this.request(`${bucket}?lifecycle`, { method: 'PUT', body, headers });
  }
}

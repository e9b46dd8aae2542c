import { createRequire } from 'node:module';
import { delay } from '../env/abortable.ts';
import { backoffMs } from '../env/backoff.ts';
import type { Http, HttpAnswer } from '../env/http-request.ts';
import type { Random, Timers } from '../env/ports.ts';
import { BackupError, type Store, type StoredObject } from './store.ts';

const ATTEMPTS = 8;
const BETWEEN_ATTEMPTS = { firstMs: 100, mostMs: 10_000 };

export interface S3Parts {
  readonly http: Http;
  readonly timers: Timers;
  readonly random: Random;
  /** The environment variables. */
  readonly variables: Readonly<Record<string, string | undefined>>;
  readonly signal?: AbortSignal | undefined;
}

/** What this file uses of aws4fetch. */
interface Aws4Fetch {
  readonly AwsV4Signer: new (
    request: object,
  ) => { sign(): Promise<{ url: URL; headers: Headers }> };
}

/** Keeps objects in a bucket of S3, or of a server that speaks its protocol. */
export class S3Store implements Store {
  readonly location: string;
  readonly #parts: S3Parts;
  readonly #library = createRequire(import.meta.url)('aws4fetch') as Aws4Fetch;
  /** The address of the bucket, with a `/` at its end. */
  readonly #bucket: string;
  readonly #prefix: string;
  readonly #credentials: object;

  /** @param location `s3://BUCKET/PREFIX` */
  constructor(location: string, parts: S3Parts) {
    const [, bucket, path = ''] = /^s3:\/\/([a-z0-9][a-z0-9.-]+)(?:\/(.*))?$/.exec(location) ?? [];
    const folders = path.split('/').filter((each) => each !== '');
    if (bucket === undefined || folders.some((each) => /^\.\.?$/.test(each)))
      throw new BackupError(`${location} must be s3://BUCKET or s3://BUCKET/PREFIX`);
    const variable = (name: string): string | undefined => parts.variables[name] || undefined;
    const accessKeyId = variable('AWS_ACCESS_KEY_ID');
    const secretAccessKey = variable('AWS_SECRET_ACCESS_KEY');
    if (accessKeyId === undefined || secretAccessKey === undefined)
      throw new BackupError(`${location} needs AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY`);
    const region = variable('AWS_REGION') ?? variable('AWS_DEFAULT_REGION') ?? 'us-east-1';
    const endpoint = variable('AWS_ENDPOINT_URL_S3') ?? variable('AWS_ENDPOINT_URL');
    if (endpoint !== undefined && !(/^https?:\/\//.test(endpoint) && URL.canParse(endpoint)))
      throw new BackupError(
        `AWS_ENDPOINT_URL must begin with https:// or http://, not ${endpoint}`,
      );
    this.location = location;
    this.#parts = parts;
    this.#prefix = folders.map((each) => `${each}/`).join('');
    this.#bucket = addressOf(bucket, region, endpoint);
    const sessionToken = variable('AWS_SESSION_TOKEN');
    this.#credentials = { accessKeyId, secretAccessKey, sessionToken, region, service: 's3' };
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    this.#check(await this.#send('PUT', this.#pathOf(name), bytes), 'write', name);
  }

  async get(name: string): Promise<Uint8Array | undefined> {
    const answer = await this.#send('GET', this.#pathOf(name));
    return isMissing(answer) ? undefined : this.#check(answer, 'read', name);
  }

  async *list(folder: string): AsyncIterable<StoredObject> {
    const query = `?list-type=2&prefix=${encodeURIComponent(this.#prefix + folder)}`;
    for (let more: string | undefined = ''; more !== undefined; ) {
      const page = textOf(this.#check(await this.#send('GET', query + more), 'list', folder));
      // Any web server answers with 200, and an empty list would say that there is no backup.
      if (!page.includes('<ListBucketResult'))
        throw new BackupError(`cannot list ${this.location}: ${this.#bucket} is no bucket of S3`);
      for (const [entry] of page.matchAll(/<Contents>.*?<\/Contents>/gs)) {
        yield {
          name: field(entry, 'Key')!.slice(this.#prefix.length),
          bytes: Number(field(entry, 'Size')),
          modifiedMs: Date.parse(field(entry, 'LastModified')!),
        };
      }
      const token = field(page, 'NextContinuationToken');
      more = token ? `&continuation-token=${encodeURIComponent(token)}` : undefined;
    }
  }

  async remove(name: string): Promise<void> {
    const answer = await this.#send('DELETE', this.#pathOf(name));
    if (!isMissing(answer)) this.#check(answer, 'remove', name);
  }

  #pathOf(name: string): string {
    return (this.#prefix + name).split('/').map(encodeURIComponent).join('/');
  }

  /** Every request may be repeated: it writes or removes a whole object, or only reads. */
  async #send(method: string, path: string, body?: Uint8Array): Promise<HttpAnswer> {
    const { http, timers, random, signal } = this.#parts;
    for (let attempt = 1; ; attempt++) {
      const request = { ...this.#credentials, method, url: this.#bucket + path };
      const { url, headers } = await new this.#library.AwsV4Signer(request).sign();
      try {
        const answer = await http({
          method,
          url,
          headers: Object.fromEntries(headers),
          body,
          signal,
        });
        const isPassing =
          answer.status >= 500 || answer.status === 429 || codeOf(answer) === 'RequestTimeout';
        if (!isPassing || attempt === ATTEMPTS) return answer;
      } catch (cause) {
        signal?.throwIfAborted();
        const { message, code } = cause as Error & { code?: string };
        if (attempt === ATTEMPTS)
          throw new BackupError(`${url.origin} does not answer: ${message || code}`, { cause });
      }
      await delay(backoffMs(BETWEEN_ATTEMPTS, attempt - 1, random), timers, signal);
    }
  }

  #check(answer: HttpAnswer, action: string, name: string): Uint8Array {
    if (answer.status < 300) return answer.body;
    const message = field(textOf(answer.body), 'Message') ?? '';
    const advice = answer.status === 301 ? '; set AWS_REGION to the region of the bucket' : '';
    const reason = `${codeOf(answer) ?? `status ${answer.status}`} ${message}`.trim();
    throw new BackupError(`cannot ${action} ${name} in ${this.location}: ${reason}${advice}`);
  }
}

/** Amazon's certificate does not cover a bucket with a dot as a part of the host name. */
function addressOf(bucket: string, region: string, endpoint: string | undefined): string {
  if (endpoint !== undefined) return `${endpoint.replace(/\/+$/, '')}/${bucket}/`;
  const host = `s3.${region}.amazonaws.com`;
  return bucket.includes('.') ? `https://${host}/${bucket}/` : `https://${bucket}.${host}/`;
}

const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

const codeOf = ({ status, body }: HttpAnswer): string | undefined =>
  status < 300 ? undefined : field(textOf(body), 'Code');

const isMissing = (answer: HttpAnswer): boolean => codeOf(answer) === 'NoSuchKey';

const ENTITIES: Readonly<Record<string, string>> = {
  amp: '&',
  lt: '<',
  gt: '>',
  quot: '"',
  apos: "'",
};

/** The text of the first XML element of this name. */
const field = (xml: string, name: string): string | undefined =>
  new RegExp(`<${name}>([^<]*)<`)
    .exec(xml)?.[1]
    ?.replace(/&(?:#(x?[\da-f]+)|(\w+));/gi, (all, code: string | undefined, word: string) =>
      code === undefined ? (ENTITIES[word] ?? all) : String.fromCodePoint(Number(`0${code}`)),
    );

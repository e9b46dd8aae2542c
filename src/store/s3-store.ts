import { createHash } from 'node:crypto';
import { createRequire } from 'node:module';
import { delay, nextTurn, orAbort } from '../env/abortable.ts';
import { backoffMs } from '../env/backoff.ts';
import type { Http, HttpAnswer } from '../env/http-request.ts';
import type { Random, Timers } from '../env/ports.ts';
import { mapLimited } from '../env/serial-lane.ts';
import { type CredentialSource, credentialSource } from './s3-credentials.ts';
import {
  type GetOptions,
  RefusedError,
  type Store,
  type StoredObject,
  StoreError,
} from './store.ts';

const ATTEMPTS = 8;
const BETWEEN_ATTEMPTS = { firstMs: 100, maxMs: 10_000 };
/** A request that was slow, or was damaged on its way. */
const PASSING_CODES = ['RequestTimeout', 'BadDigest'];
const EXPIRED_CODES = ['ExpiredToken', 'TokenRefreshRequired'];
const REFUSING_CODES = [
  'NoSuchBucket',
  'AccessDenied',
  'InvalidAccessKeyId',
  'SignatureDoesNotMatch',
  'PermanentRedirect',
  'AuthorizationHeaderMalformed',
];
/** GLACIER_IR is not among them, as it is read at once. */
const ARCHIVE_CLASSES = ['GLACIER', 'DEEP_ARCHIVE'];
/** After so long the operator hears of the wait. All attempts may take 8 minutes. */
const SILENCE_MS = 30_000;
const DAY_MS = 86_400_000;
/** Intelligent-Tiering archives no object that is younger. */
const TIERING_MS = 90 * DAY_MS;
const HEADS_AT_A_TIME = 16;
/** About a millisecond of MD5. */
const HASHED_BYTES_PER_TURN = 512 * 1024;
/** Each day and each renewal of the credentials brings a new one. */
const MAX_SIGNING_KEYS = 8;

export interface S3Parts {
  readonly http: Http;
  readonly timers: Timers;
  readonly random: Random;
  /** The environment variables. */
  readonly variables: Readonly<Record<string, string | undefined>>;
  /** Aborts the calls that have no signal of their own. */
  readonly signal?: AbortSignal | undefined;
  readonly warn?: (text: string) => void;
}

interface S3Request {
  readonly method: string;
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Uint8Array;
  readonly signal: AbortSignal | undefined;
  readonly onData?: GetOptions['onData'];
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
  readonly #region: string;
  readonly #credentials: CredentialSource;
  readonly #signingKeys = new Map<string, ArrayBuffer>();
  /** Which old objects of Intelligent-Tiering are archived. A continuous backup asks once a day. */
  #tiers = { day: 0, isArchived: new Map<string, boolean>() };
  #hasWarned = false;

  /** @param location `s3://BUCKET/PREFIX` */
  constructor(location: string, parts: S3Parts) {
    const [, bucket, path = ''] = /^s3:\/\/([a-zA-Z0-9][\w.-]+)(?:\/(.*))?$/.exec(location) ?? [];
    const folders = path.split('/').filter((each) => each !== '');
    if (bucket === undefined || folders.some((each) => /^\.\.?$/.test(each)))
      throw new StoreError(`${location} must be s3://BUCKET or s3://BUCKET/PREFIX`);
    const variable = (name: string): string | undefined => parts.variables[name] || undefined;
    const region = variable('AWS_REGION') ?? variable('AWS_DEFAULT_REGION') ?? 'us-east-1';
    const endpoint = variable('AWS_ENDPOINT_URL_S3') ?? variable('AWS_ENDPOINT_URL');
    if (endpoint !== undefined && !(/^https?:\/\//.test(endpoint) && URL.canParse(endpoint)))
      throw new StoreError(`AWS_ENDPOINT_URL must begin with https:// or http://, not ${endpoint}`);
    if (endpoint === undefined && !/^[a-z0-9-]+$/.test(region))
      throw new StoreError(`AWS_REGION must be a name such as eu-west-1, not ${region}`);
    this.location = location;
    this.#parts = parts;
    this.#prefix = folders.map((each) => `${each}/`).join('');
    this.#bucket = addressOf(bucket, region, endpoint);
    this.#region = region;
    this.#credentials = credentialSource(location, region, variable);
  }

  async put(name: string, body: Uint8Array, signal?: AbortSignal): Promise<void> {
    // Object Lock demands a checksum. Other stores know this one better than the newer ones.
    const headers = { 'content-md5': await md5Of(body, this.#parts.timers) };
    const path = this.#pathOf(name);
    this.#check(await this.#send({ method: 'PUT', path, headers, body, signal }), 'write', name);
  }

  async get(
    name: string,
    { range, signal, onData }: GetOptions = {},
  ): Promise<Uint8Array | undefined> {
    const { start = 0, length = 0 } = range ?? {};
    // HTTP has no empty range.
    const headers: Record<string, string> = range
      ? { range: `bytes=${start}-${start + Math.max(1, length) - 1}` }
      : {};
    const answer = await this.#send({
      method: 'GET',
      path: this.#pathOf(name),
      headers,
      signal,
      onData,
    });
    if (isMissing(answer)) return undefined;
    if (range === undefined) return this.#check(answer, 'read', name);
    if (answer.status === 416) return new Uint8Array(0);
    const body = this.#check(answer, 'read', name);
    // The server has ignored the range. A view would keep the whole object in memory.
    if (answer.status !== 206) return new Uint8Array(body.subarray(start, start + length));
    if (!answer.headers['content-range']?.startsWith(`bytes ${start}-`))
      throw new StoreError(
        `cannot read ${name} in ${this.location}: the server sent another range`,
      );
    return body.subarray(0, length);
  }

  async *list(folder: string, signal?: AbortSignal): AsyncIterable<StoredObject> {
    const query = `?list-type=2&prefix=${encodeURIComponent(this.#prefix + folder)}`;
    for (let more: string | undefined = ''; more !== undefined; ) {
      const answer = await this.#listPage(query + more, signal);
      const page = textOf(this.#check(answer, 'list', folder));
      // Any web server answers with 200, and an empty list would say that there are no objects.
      if (!page.includes('<ListBucketResult'))
        throw new StoreError(`cannot list ${this.location}: ${this.#bucket} is no bucket of S3`);
      const nowMs = Date.parse(answer.headers.date ?? '');
      const entries: string[] = page.match(/<Contents>.*?<\/Contents>/gs) ?? [];
      yield* await mapLimited(entries, HEADS_AT_A_TIME, (entry) =>
        this.#objectOf(entry, nowMs, signal),
      );
      const token = field(page, 'NextContinuationToken');
      // A prune would remove the files of the backups that it has not seen.
      if (!token && field(page, 'IsTruncated') === 'true')
        throw new StoreError(
          `cannot list all of ${this.location}: use a server that supports ListObjectsV2`,
        );
      more = token ? `&continuation-token=${encodeURIComponent(token)}` : undefined;
    }
  }

  async remove(name: string, signal?: AbortSignal): Promise<void> {
    const answer = await this.#send({ method: 'DELETE', path: this.#pathOf(name), signal });
    if (!isMissing(answer)) this.#check(answer, 'remove', name);
  }

  /** Asks for the status of restores only where there are archives, as not every store knows it. */
  async #listPage(path: string, signal?: AbortSignal): Promise<HttpAnswer> {
    const answer = await this.#send({ method: 'GET', path, signal });
    const page = textOf(answer.body);
    if (!ARCHIVE_CLASSES.some((each) => page.includes(`<StorageClass>${each}<`))) return answer;
    const headers = { 'x-amz-optional-object-attributes': 'RestoreStatus' };
    return await this.#send({ method: 'GET', path, headers, signal });
  }

  async #objectOf(entry: string, nowMs: number, signal?: AbortSignal): Promise<StoredObject> {
    const name = field(entry, 'Key')!.slice(this.#prefix.length);
    const modifiedMs = Date.parse(field(entry, 'LastModified')!);
    const storageClass = field(entry, 'StorageClass') ?? '';
    const isTemporary = field(entry, 'RestoreExpiryDate') !== undefined;
    const isArchived =
      storageClass === 'INTELLIGENT_TIERING' && nowMs - modifiedMs >= TIERING_MS
        ? await this.#isInArchiveTier(name, Math.floor(nowMs / DAY_MS), signal)
        : ARCHIVE_CLASSES.includes(storageClass) && !isTemporary;
    return {
      name,
      bytes: Number(field(entry, 'Size')),
      modifiedMs,
      ...(isArchived && { isArchived }),
      ...(isTemporary && { isTemporary }),
    };
  }

  /** A list does not tell the tier. */
  async #isInArchiveTier(name: string, day: number, signal?: AbortSignal): Promise<boolean> {
    if (this.#tiers.day !== day) this.#tiers = { day, isArchived: new Map() };
    const { isArchived } = this.#tiers;
    if (!isArchived.has(name)) {
      const answer = await this.#send({ method: 'HEAD', path: this.#pathOf(name), signal });
      if (answer.status !== 404) this.#check(answer, 'read', name);
      isArchived.set(name, 'x-amz-archive-status' in answer.headers);
    }
    return isArchived.get(name)!;
  }

  #pathOf(name: string): string {
    return (this.#prefix + name).split('/').map(encodeURIComponent).join('/');
  }

  async #send(request: S3Request): Promise<HttpAnswer> {
    const { timers, warn } = this.#parts;
    let isLate = false;
    const timer =
      warn &&
      timers.after(SILENCE_MS, () => {
        if (!this.#hasWarned)
          warn(`${this.location} has not answered a request for ${SILENCE_MS / 1000} s`);
        this.#hasWarned = true;
        isLate = true;
      });
    const answer = await this.#retry(request).finally(() => timer?.cancel());
    this.#hasWarned &&= isLate;
    return answer;
  }

  /** Every request may be repeated: it writes or removes a whole object, or only reads. */
  async #retry(request: S3Request): Promise<HttpAnswer> {
    const { http, timers, random } = this.#parts;
    const { method, body, signal = this.#parts.signal } = request;
    for (let attempt = 1; ; attempt++) {
      let lastError = `cannot get credentials for ${this.location}`;
      try {
        const { url, headers } = await orAbort(this.#sign(request), signal);
        lastError = `${url.origin} does not answer`;
        const answer = await http({
          method,
          url,
          headers: Object.fromEntries(headers),
          body,
          signal,
          onData: request.onData,
        });
        const code = codeOf(answer) ?? '';
        const renews = EXPIRED_CODES.includes(code) && this.#credentials.forget !== undefined;
        if (renews) this.#credentials.forget?.();
        const isPassing =
          renews || answer.status >= 500 || answer.status === 429 || PASSING_CODES.includes(code);
        if (!isPassing || attempt === ATTEMPTS) return answer;
      } catch (cause) {
        signal?.throwIfAborted();
        if (cause instanceof StoreError) throw cause;
        const { message, code } = cause as Error & { code?: string };
        if (attempt === ATTEMPTS)
          throw new StoreError(`${lastError}: ${message || code}`, { cause });
      }
      await delay(backoffMs(BETWEEN_ATTEMPTS, attempt - 1, random), timers, signal);
    }
  }

  async #sign({ method, path, headers }: S3Request): Promise<{ url: URL; headers: Headers }> {
    if (this.#signingKeys.size > MAX_SIGNING_KEYS) this.#signingKeys.clear();
    return await new this.#library.AwsV4Signer({
      ...(await this.#credentials.get()),
      method,
      url: this.#bucket + path,
      headers,
      region: this.#region,
      service: 's3',
      cache: this.#signingKeys,
    }).sign();
  }

  #check(answer: HttpAnswer, action: string, name: string): Uint8Array {
    if (answer.status < 300) return answer.body;
    const message = field(textOf(answer.body), 'Message') ?? '';
    const reason = `${codeOf(answer) ?? `status ${answer.status}`} ${message}`.trim();
    const Failure = REFUSING_CODES.includes(codeOf(answer) ?? '') ? RefusedError : StoreError;
    throw new Failure(`cannot ${action} ${name} in ${this.location}: ${reason}${adviceOn(answer)}`);
  }
}

async function md5Of(bytes: Uint8Array, timers: Timers): Promise<string> {
  const hash = createHash('md5');
  for (let at = 0; at < bytes.length; at += HASHED_BYTES_PER_TURN) {
    if (at > 0) await nextTurn(timers);
    hash.update(bytes.subarray(at, at + HASHED_BYTES_PER_TURN));
  }
  return hash.digest('base64');
}

function adviceOn(answer: HttpAnswer): string {
  const code = codeOf(answer) ?? '';
  if (answer.status === 301 || code === 'AuthorizationHeaderMalformed')
    return '; set AWS_REGION to the region of the bucket';
  if (code === 'InvalidObjectState')
    return '; the object is archived, so restore it in S3 first (aws s3api restore-object)';
  return EXPIRED_CODES.includes(code)
    ? '; give new keys, or a role or profile, which is renewed'
    : '';
}

function domainOf(region: string): string {
  if (region.startsWith('cn-')) return 'amazonaws.com.cn';
  return region.startsWith('eusc-') ? 'amazonaws.eu' : 'amazonaws.com';
}

/**
 * Amazon's certificate does not cover a bucket with a dot, and a host name has no `_` or capitals.
 */
function addressOf(bucket: string, region: string, endpoint: string | undefined): string {
  if (endpoint !== undefined) return `${endpoint.replace(/\/+$/, '')}/${bucket}/`;
  const host = `s3.${region}.${domainOf(region)}`;
  return /[._A-Z]/.test(bucket) ? `https://${host}/${bucket}/` : `https://${bucket}.${host}/`;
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

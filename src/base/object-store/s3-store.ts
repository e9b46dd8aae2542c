import { createHash } from 'node:crypto';
import { createRequire } from 'node:module';
import { isDeepStrictEqual } from 'node:util';
import { delay, nextTurn, orAbort } from '../env/abortable.ts';
import { backoffMs } from '../env/backoff.ts';
import { mapLimited } from '../env/concurrency.ts';
import type { Http, HttpResponse } from '../env/http-request.ts';
import type { Random, Timers } from '../env/ports.ts';
import { type Address, locate, warnOfIgnored } from './s3-address.ts';
import { type CredentialSource, type Credentials, credentialSource } from './s3-credentials.ts';
import {
  announcedExpiry,
  type ExpiryRule,
  expiryByRules,
  MAX_LIFECYCLE_BYTES,
  parseExpiryRules,
} from './s3-lifecycle.ts';
import { readProfile } from './s3-profile.ts';
import { field } from './s3-xml.ts';
import {
  type Expiry,
  type GetOptions,
  type ListHints,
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
/** The keys may have been replaced. */
const WRONG_KEY_CODES = ['InvalidAccessKeyId', 'SignatureDoesNotMatch', 'InvalidToken'];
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
/** Intelligent-Tiering archives no object that is younger, or smaller. */
const TIERING_MS = 90 * DAY_MS;
const TIERING_BYTES = 128 * 1024;
/** One eviction asks about many objects, and a node has many partitions. */
const RULES_KEPT_MS = 10_000;
const HEADS_AT_A_TIME = 16;
/** About a millisecond of MD5. */
const HASHED_BYTES_PER_TURN = 512 * 1024;
/** Each day and each renewal of the credentials brings a new one. */
const MAX_SIGNING_KEYS = 8;

export interface S3Deps {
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
  readonly maxBytes?: number;
}

/** What this file uses of aws4fetch. */
interface Aws4Fetch {
  readonly AwsV4Signer: new (
    request: object,
  ) => { sign(): Promise<{ url: URL; headers: Headers }> };
}

interface Lifecycle {
  /** Undefined if the policy or the server does not let the store read them. */
  readonly rules: readonly ExpiryRule[] | undefined;
  readonly isDenied: boolean;
}

/** Keeps objects in a bucket of S3, or of a server that speaks its protocol. */
export class S3Store implements Store {
  readonly location: string;
  readonly #deps: S3Deps;
  readonly #library = createRequire(import.meta.url)('aws4fetch') as Aws4Fetch;
  readonly #prefix: string;
  readonly #locate: () => Promise<Address>;
  readonly #credentials: CredentialSource;
  readonly #signingKeys = new Map<string, ArrayBuffer>();
  /** Which old objects of Intelligent-Tiering are archived. A continuous backup asks once a day. */
  #tiers = { day: 0, isArchived: new Map<string, boolean>() };
  /** Fixed by the first signed request, so that an edit of a profile moves no running process. */
  #address: Address | undefined;
  #lifecycle: Lifecycle | undefined;
  #hasWarned = false;

  /** @param location `s3://BUCKET/PREFIX` */
  constructor(location: string, deps: S3Deps) {
    const [, bucket, path = ''] = /^s3:\/\/([a-zA-Z0-9][\w.-]+)(?:\/(.*))?$/.exec(location) ?? [];
    const folders = path.split('/').filter((each) => each !== '');
    if (bucket === undefined || folders.some((each) => /^\.\.?$/.test(each)))
      throw new StoreError(`${location} must be s3://BUCKET or s3://BUCKET/PREFIX`);
    const variable = (name: string): string | undefined => deps.variables[name] || undefined;
    this.location = location;
    this.#deps = deps;
    this.#prefix = folders.map((each) => `${each}/`).join('');
    if (variable('AWS_PROFILE') === undefined)
      this.#address = locate(bucket, variable, () => undefined);
    warnOfIgnored(variable, deps.warn);
    this.#locate = async () =>
      this.#address ?? locate(bucket, variable, await readProfile(variable));
    const region = async (): Promise<string> => (await this.#locate()).region;
    this.#credentials = credentialSource(location, region, variable, deps);
  }

  async put(name: string, body: Uint8Array, signal?: AbortSignal): Promise<void> {
    // Object Lock demands a checksum. Other stores know this one better than the newer ones.
    const headers = { 'content-md5': await md5Of(body, this.#deps.timers) };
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
    const response = await this.#send({
      method: 'GET',
      path: this.#pathOf(name),
      headers,
      signal,
      onData,
    });
    if (isMissing(response)) return undefined;
    if (range === undefined) return this.#check(response, 'read', name);
    if (response.status === 416) return new Uint8Array(0);
    const body = this.#check(response, 'read', name);
    const sent = response.headers['content-range'];
    // Some servers send a range with status 200.
    if (sent?.startsWith(`bytes ${start}-`) && body.length <= length) return body;
    const isWhole = sent === undefined ? response.status !== 206 : sent.endsWith(`/${body.length}`);
    if (!isWhole && !sent?.startsWith(`bytes ${start}-`))
      throw new StoreError(
        `cannot read ${name} in ${this.location}: the server sent another range`,
      );
    // The server has sent more than the range. A view would keep all of it in memory.
    return new Uint8Array(body.subarray(isWhole ? start : 0).subarray(0, length));
  }

  async *list(
    folder: string,
    signal?: AbortSignal,
    { after, samplesArchives }: ListHints = {},
  ): AsyncIterable<StoredObject> {
    const query = `?list-type=2&prefix=${encodeURIComponent(this.#prefix + folder)}`;
    const first = after ? `&start-after=${encodeURIComponent(this.#prefix + folder + after)}` : '';
    let count = 0;
    // The sample is the 1st, 2nd, 4th, 8th and so on.
    const isChecked = (bytes: number): boolean =>
      !samplesArchives || (bytes >= TIERING_BYTES && Number.isInteger(Math.log2(++count)));
    for (let more: string | undefined = first; more !== undefined;) {
      const response = await this.#listPage(query + more, signal);
      const page = textOf(this.#check(response, 'list', folder));
      // Any web server answers with 200, and an empty list would say that there are no objects.
      if (!page.includes('<ListBucketResult'))
        throw new StoreError(
          `cannot list ${this.location}: ${this.#address?.url} is not a bucket of S3`,
        );
      const nowMs = Date.parse(response.headers.date ?? '');
      const entries: string[] = page.match(/<Contents>.*?<\/Contents>/gs) ?? [];
      yield* await mapLimited(entries, HEADS_AT_A_TIME, (entry) =>
        this.#objectOf(entry, nowMs, isChecked, signal),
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
    const response = await this.#send({ method: 'DELETE', path: this.#pathOf(name), signal });
    if (!isMissing(response)) this.#check(response, 'remove', name);
  }

  async expiryOf(name: string, signal?: AbortSignal): Promise<Expiry | undefined> {
    const key = this.#prefix + name;
    const rules = (await this.#readLifecycle(signal)).rules?.filter(({ prefix }) =>
      key.startsWith(prefix),
    );
    if (rules?.length === 0) return undefined;
    const headers = await this.#head(name, signal);
    if (headers === undefined) return undefined;
    return rules === undefined ? announcedExpiry(headers) : expiryByRules(rules, headers);
  }

  async hidesRules(signal?: AbortSignal): Promise<boolean> {
    return (await this.#readLifecycle(signal)).isDenied;
  }

  async #readLifecycle(signal?: AbortSignal): Promise<Lifecycle> {
    if (this.#lifecycle !== undefined) return this.#lifecycle;
    const maxBytes = MAX_LIFECYCLE_BYTES;
    const response = await this.#send({ method: 'GET', path: '?lifecycle', maxBytes, signal });
    // An outage says nothing about the rules, and the header may be wrong.
    if (isOutage(response)) this.#check(response, 'read', 'the lifecycle configuration');
    const hasNone = codeOf(response) === 'NoSuchLifecycleConfiguration';
    const rules = hasNone ? [] : parseExpiryRules(textOf(response.body));
    const lifecycle = { rules, isDenied: response.status === 403 };
    this.#lifecycle = lifecycle;
    const forget = (): void => {
      this.#lifecycle = undefined;
    };
    this.#deps.timers.after(RULES_KEPT_MS, forget).unref();
    return lifecycle;
  }

  /** Undefined if there is no such object. */
  async #head(name: string, signal?: AbortSignal): Promise<HttpResponse['headers'] | undefined> {
    const response = await this.#send({ method: 'HEAD', path: this.#pathOf(name), signal });
    if (response.status === 404) return undefined;
    this.#check(response, 'read', name);
    return response.headers;
  }

  /** Asks for the status of restores only where there are archives, as not every store knows it. */
  async #listPage(path: string, signal?: AbortSignal): Promise<HttpResponse> {
    const response = await this.#send({ method: 'GET', path, signal });
    const page = textOf(response.body);
    if (!ARCHIVE_CLASSES.some((each) => page.includes(`<StorageClass>${each}<`))) return response;
    const headers = { 'x-amz-optional-object-attributes': 'RestoreStatus' };
    return await this.#send({ method: 'GET', path, headers, signal });
  }

  async #objectOf(
    entry: string,
    nowMs: number,
    isChecked: (bytes: number) => boolean,
    signal?: AbortSignal,
  ): Promise<StoredObject> {
    const name = field(entry, 'Key')!.slice(this.#prefix.length);
    const modifiedMs = Date.parse(field(entry, 'LastModified')!);
    const bytes = Number(field(entry, 'Size'));
    const storageClass = field(entry, 'StorageClass') ?? '';
    const isTemporary = field(entry, 'RestoreExpiryDate') !== undefined;
    const isArchived =
      storageClass === 'INTELLIGENT_TIERING' && nowMs - modifiedMs >= TIERING_MS && isChecked(bytes)
        ? await this.#isInArchiveTier(name, Math.floor(nowMs / DAY_MS), signal)
        : ARCHIVE_CLASSES.includes(storageClass) && !isTemporary;
    return {
      name,
      bytes,
      modifiedMs,
      ...(isArchived && { isArchived }),
      ...(isTemporary && { isTemporary }),
    };
  }

  /** A list does not tell the tier. */
  async #isInArchiveTier(name: string, day: number, signal?: AbortSignal): Promise<boolean> {
    if (this.#tiers.day !== day) this.#tiers = { day, isArchived: new Map() };
    const { isArchived } = this.#tiers;
    if (!isArchived.has(name))
      isArchived.set(name, 'x-amz-archive-status' in ((await this.#head(name, signal)) ?? {}));
    return isArchived.get(name)!;
  }

  #pathOf(name: string): string {
    return (this.#prefix + name).split('/').map(encodeURIComponent).join('/');
  }

  async #send(request: S3Request): Promise<HttpResponse> {
    const { timers, warn } = this.#deps;
    let isLate = false;
    const timer =
      warn &&
      timers.after(SILENCE_MS, () => {
        if (!this.#hasWarned)
          warn(`${this.location} has not answered a request for ${SILENCE_MS / 1000} s`);
        this.#hasWarned = true;
        isLate = true;
      });
    const response = await this.#retry(request).finally(() => timer?.cancel());
    this.#hasWarned &&= isLate;
    return response;
  }

  /** Every request may be repeated: it writes or removes a whole object, or only reads. */
  async #retry(request: S3Request): Promise<HttpResponse> {
    const { http, timers, random } = this.#deps;
    const { method, body, maxBytes = Infinity, signal = this.#deps.signal } = request;
    for (let attempt = 1; ; attempt++) {
      let lastError = `cannot get credentials for ${this.location}`;
      try {
        const credentials = await orAbort(this.#credentials.get(), signal);
        const { url, headers } = await orAbort(this.#sign(request, credentials), signal);
        lastError = `${url.origin} does not answer`;
        const response = await http({
          method,
          url,
          headers: Object.fromEntries(headers),
          body,
          signal,
          maxBytes,
          onData: request.onData,
        });
        const code = codeOf(response) ?? '';
        const isPassing =
          (await orAbort(this.#renewsAfter(code, credentials), signal)) ||
          isOutage(response) ||
          PASSING_CODES.includes(code);
        if (!isPassing || attempt === ATTEMPTS) return response;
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

  /** Reloads credentials that S3 has refused. True if another attempt may succeed. */
  async #renewsAfter(code: string, used: Credentials): Promise<boolean> {
    const isExpired = EXPIRED_CODES.includes(code);
    if (!this.#credentials.reload || !(isExpired || WRONG_KEY_CODES.includes(code))) return false;
    await this.#credentials.reload();
    return isExpired || !isDeepStrictEqual(await this.#credentials.get(), used);
  }

  async #sign(
    { method, path, headers }: S3Request,
    credentials: Credentials,
  ): Promise<{ url: URL; headers: Headers }> {
    this.#address ??= await this.#locate();
    if (this.#signingKeys.size > MAX_SIGNING_KEYS) this.#signingKeys.clear();
    return await new this.#library.AwsV4Signer({
      ...credentials,
      method,
      url: this.#address.url + path,
      headers,
      region: this.#address.region,
      service: 's3',
      cache: this.#signingKeys,
    }).sign();
  }

  #check(response: HttpResponse, action: string, name: string): Uint8Array {
    if (response.status < 300) return response.body;
    const message = field(textOf(response.body), 'Message') ?? '';
    const answer = codeOf(response) ?? `status ${response.status}`;
    const reason = `${answer} ${message}`.trim();
    const Failure = REFUSING_CODES.includes(codeOf(response) ?? '') ? RefusedError : StoreError;
    throw new Failure(
      `cannot ${action} ${name} in ${this.location}: ${reason}${adviceOn(response)}`,
      { answer },
    );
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

function adviceOn(response: HttpResponse): string {
  const code = codeOf(response) ?? '';
  if (response.status === 301 || code === 'AuthorizationHeaderMalformed')
    return '; set AWS_REGION to the region of the bucket';
  if (code === 'InvalidObjectState')
    return '; the object is archived, so restore it in S3 first (aws s3api restore-object)';
  return EXPIRED_CODES.includes(code)
    ? '; give new keys, or a role or profile, which is renewed'
    : '';
}

const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

const codeOf = ({ status, body }: HttpResponse): string | undefined =>
  status < 300 ? undefined : field(textOf(body), 'Code');

/** 501 says that the server does not have the call. */
const isOutage = ({ status }: HttpResponse): boolean =>
  (status >= 500 && status !== 501) || status === 408 || status === 429;

const isMissing = (response: HttpResponse): boolean => codeOf(response) === 'NoSuchKey';

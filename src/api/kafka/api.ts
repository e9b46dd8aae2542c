import { ByteReader } from '../../base/codec/reader.ts';
import type { QuotaKey } from '../../core/metadata/access.ts';
import type { LoginRole } from './connection-login.ts';
import type { Fields, MessageOf } from './fields.ts';
import type { FrameWriter } from './frame-writer.ts';
import { type MessageCodec, messageCodec } from './message-codec.ts';
import type { RequestContext } from './request-context.ts';
import { includes, type VersionRange, versions } from './versions.ts';

/** One API: its key and versions, and the fields of its request and its response in all of them. */
export interface ApiSchema<Request extends Fields, Response extends Fields> {
  readonly key: number;
  /** Kafka's name of the API. */
  readonly name: string;
  /** The versions that are served. */
  readonly versions: string;
  /** The versions that ApiVersions reports, if they are more than those served. */
  readonly advertised?: string;
  /** The versions whose messages are flexible (KIP-482). */
  readonly flexible: string;
  readonly request: Request;
  readonly response: Response;
  /**
   * Whether requests of this API may start while earlier ones of the same kind on the same
   * connection are unanswered. Any other request starts when everything before it is answered.
   */
  readonly overlaps?: boolean;
  /**
   * Responses of such an API are not searched for refusals to log: they are on the path of every
   * record.
   */
  readonly carriesRecords?: boolean;
  /**
   * Whether the header of a flexible response is flexible too. True for all APIs but ApiVersions.
   */
  readonly hasFlexibleHeader?: boolean;
  /** Set for the APIs that a client may use before it has logged in. */
  readonly role?: LoginRole;
  /** A request does not start while its client is over this quota. */
  readonly quota?: QuotaKey;
}

/**
 * A request that is not decoded yet. Its connection first gets `heapBytes` of memory, then decodes
 * it and runs it.
 */
export interface OpenRequest {
  /** About how many bytes of heap the decoded request will take. */
  readonly heapBytes: number;
  /** @throws CorruptError if the request is malformed */
  decode(): RunRequest;
}

/** Carries out the request. Null means no response. Rejects only with unexpected errors. */
export type RunRequest = (context: RequestContext) => Promise<Result | null>;

/** Writes the response. */
export type Result = (writer: FrameWriter) => void;

/** One API, without the types of its messages. */
export interface Api {
  readonly key: number;
  readonly name: string;
  readonly versions: VersionRange;
  readonly advertised: VersionRange;
  readonly flexible: VersionRange;
  readonly overlaps: boolean;
  readonly hasFlexibleHeader: boolean;
  readonly role: LoginRole | undefined;
  readonly quota: QuotaKey | undefined;
  readonly request: Fields;
  readonly response: Fields;
  /**
   * Checks the lengths in a request and measures it, without decoding it.
   *
   * @throws CorruptError if the request is malformed
   */
  open(body: Uint8Array, version: number): OpenRequest;
}

/** Handles a decoded request. Null means that the client gets no response. */
export type Serve<Request extends Fields, Response extends Fields> = (
  request: MessageOf<Request>,
  context: RequestContext,
) => Promise<MessageOf<Response> | null>;

interface Codecs<Request, Response> {
  readonly request: MessageCodec<Request>;
  readonly response: MessageCodec<Response>;
}

/** Makes an API of its schema and the function that handles its requests. */
export function api<Request extends Fields, Response extends Fields>(
  schema: ApiSchema<Request, Response>,
  serve: Serve<Request, Response>,
): Api {
  const flexible = versions(schema.flexible);
  const served = versions(schema.versions);
  const codecs = new Map<number, Codecs<MessageOf<Request>, MessageOf<Response>>>();
  const codecsOf = (version: number): Codecs<MessageOf<Request>, MessageOf<Response>> => {
    const known = codecs.get(version);
    if (known !== undefined) return known;
    const isFlexible = includes(flexible, version);
    const made = {
      request: messageCodec(schema.request, version, isFlexible),
      response: messageCodec(schema.response, version, isFlexible),
    };
    codecs.set(version, made);
    return made;
  };
  return {
    key: schema.key,
    name: schema.name,
    versions: served,
    advertised: versions(schema.advertised ?? schema.versions),
    flexible,
    overlaps: schema.overlaps ?? false,
    hasFlexibleHeader: schema.hasFlexibleHeader ?? true,
    role: schema.role,
    quota: schema.quota,
    request: schema.request,
    response: schema.response,
    open(body, version) {
      const { request, response } = codecsOf(version);
      const heapBytes = request.skip(new ByteReader(body));
      return {
        heapBytes,
        decode() {
          const message = request.read(new ByteReader(body));
          return async (context) => {
            const result = await serve(message, context);
            if (result !== null && !schema.carriesRecords) {
              const client = `${context.clientId} at ${context.clientHost}`;
              context.refusals.noteResponse(schema.name, result, client);
            }
            return result === null ? null : (writer) => response.write(writer, result);
          };
        },
      };
    },
  };
}

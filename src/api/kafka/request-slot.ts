import { ByteReader } from '../../base/codec/reader.ts';
import type { Api, OpenRequest, RunRequest } from './api.ts';
import { rawSaslMessage } from './apis/sasl-authenticate.ts';
import type { ConnectionLogin } from './connection-login.ts';
import type { ApiTable } from './connection-ports.ts';
import type { Frame } from './frame-intake.ts';
import { FrameWriter } from './frame-writer.ts';
import {
  type RequestHeader,
  readClientId,
  readRequestHeader,
  writeResponseHeader,
} from './request-header.ts';
import { includes } from './versions.ts';

const API_VERSIONS_KEY = 18;
const NO_HEADER: RequestHeader = { apiKey: -1, apiVersion: 0, correlationId: 0 };

/** One request, from the arrival of its last byte until its response is sent. */
export interface Slot {
  readonly api: Api;
  readonly header: RequestHeader;
  readonly clientId: string;
  readonly version: number;
  /** Null until the request is decoded. */
  run: RunRequest | null;
  /** The memory that its frame and its decoded form hold, until there is a response. */
  heldBytes: number;
  /** Undefined until there is a response; null if the request gets none. */
  response: readonly Uint8Array[] | null | undefined;
  /** Why the connection ends instead of answering; null if it does not. */
  refusal: string | null;
  onSent: (() => void)[];
  onClosed: (() => void)[];
}

/** A request whose header is read, and whose body is not decoded yet. */
export interface OpenedSlot {
  readonly slot: Slot;
  readonly opened: OpenRequest;
}

/** Why a connection ends. */
export interface Refusal {
  readonly reason: string;
  readonly detail: string;
}

/** @throws CorruptError */
export function openRequest(
  { bytes, heldBytes }: Frame,
  apis: ApiTable,
  login: ConnectionLogin,
): OpenedSlot | Refusal {
  if (login.expectsRawMessage) return slotOf(rawSaslMessage, NO_HEADER, '', 0, bytes, heldBytes);
  const reader = new ByteReader(bytes);
  const header = readRequestHeader(reader);
  const api = apis.get(header.apiKey);
  const isServed = api !== undefined && includes(api.versions, header.apiVersion);
  if (api === undefined || (!isServed && header.apiKey !== API_VERSIONS_KEY)) {
    const what = `version ${header.apiVersion} of API ${header.apiKey}`;
    return { reason: 'version not served', detail: `${what}; ApiVersions says what is served` };
  }
  const objection = login.objectionTo(api);
  if (objection !== undefined) return { reason: 'no login', detail: objection };
  // ApiVersions in an unknown version is answered in version 0, with the versions that are served
  // (KIP-511).
  if (!isServed) return slotOf(api, header, '', 0, new Uint8Array(0), heldBytes);
  const version = header.apiVersion;
  const clientId = readClientId(reader, includes(api.flexible, version));
  return slotOf(api, header, clientId, version, bytes.subarray(reader.position), heldBytes);
}

function slotOf(
  api: Api,
  header: RequestHeader,
  clientId: string,
  version: number,
  body: Uint8Array,
  heldBytes: number,
): OpenedSlot {
  const slot: Slot = {
    api,
    header,
    clientId,
    version,
    run: null,
    heldBytes,
    response: undefined,
    refusal: null,
    onSent: [],
    onClosed: [],
  };
  return { slot, opened: api.open(body, version) };
}

/** The response to the request of `slot`, with its header. */
export function frameOf(
  { api, header, version }: Slot,
  respond: (writer: FrameWriter) => void,
): Uint8Array[] {
  const writer = new FrameWriter();
  const isFlexible = api.hasFlexibleHeader && includes(api.flexible, version);
  if (header !== NO_HEADER) writeResponseHeader(writer, header.correlationId, isFlexible);
  respond(writer);
  return writer.finish();
}

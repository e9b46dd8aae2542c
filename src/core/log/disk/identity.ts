import { crc32c } from '../../../base/codec/crc32c.ts';
import { FileError, type FileSystem, type Random } from '../../../base/env/ports.ts';
import { randomId } from '../../../base/env/random-id.ts';
import { replaceFile, swapFile } from '../../../base/env/replace-file.ts';
import { replaceOrRepair } from '../../../base/model/damage-advice.ts';
import { isDesktopFile } from '../../../base/model/desktop-files.ts';
import { type NodeId, nodeId } from '../../../base/model/ids.ts';
import { CHECKPOINT_FILE, IDENTITY_FILE } from '../format/file-names.ts';

/** The cluster and node that a data directory belongs to. */
export interface Identity {
  /** Empty until the node has bootstrapped or joined a cluster. */
  readonly clusterId: string;
  readonly nodeId: NodeId;
  /** Made when the folder was new. A restored or copied folder keeps the id of its origin. */
  readonly directoryId: string;
}

/** The cluster and node that want to use a data directory. */
export interface IdentityClaim {
  /** `null` accepts any cluster, and gives a new folder a new cluster id. */
  readonly clusterId: string | null;
  readonly nodeId: NodeId;
  /** The cluster id of a new directory is not known yet and comes through `nameCluster`. */
  readonly isNamedLater?: boolean;
}

/** The node must not use this data directory. The message says what to do. */
export class IdentityError extends Error {
  override readonly name = 'IdentityError';
}

/** Unlike all other files, this one does not change while a node serves. */
export const IDENTITY_ADVICE: string = replaceOrRepair(
  `put back ${IDENTITY_FILE}, and no other file, from a copy of this folder`,
);

const FORMAT_VERSION = 1;

/**
 * Files that a folder may contain before it has an identity. `varve local` logs into `node-1.log`.
 */
const namesBeforeIdentity = /^(metadata|hard-state|lost\+found|node-1\.log(\.old)?|.*\.tmp)$/;

/**
 * Reads `identity.json` of a data directory and compares it with the claim. A new directory gets an
 * identity. Throws `IdentityError`.
 *
 * If the node is alone, the name of a new file is not synced here. The node next bootstraps a
 * cluster, which makes the file `hard-state` in the same folder and syncs both names. Nothing
 * relies on the identity before that. If other nodes will learn of the directory earlier, the name
 * is synced at once.
 */
export async function openIdentity(
  directory: string,
  claim: IdentityClaim,
  ports: { readonly files: FileSystem; readonly random: Random },
): Promise<Identity> {
  const identity = await readIdentity(directory, ports.files);
  if (identity === undefined) return await createIdentity(directory, claim, ports);
  const isNamed = identity.clusterId !== '';
  if (isNamed && claim.clusterId !== null && claim.clusterId !== identity.clusterId) {
    throw new IdentityError(
      `${directory} belongs to cluster ${identity.clusterId}, not ${claim.clusterId}; correct cluster.id if that is wrong; otherwise give the data directory of this cluster, or an empty folder`,
    );
  }
  if (claim.nodeId !== identity.nodeId) {
    throw new IdentityError(
      `${directory} belongs to node ${identity.nodeId}, not ${claim.nodeId}; give node id ${identity.nodeId}, or the data directory of node ${claim.nodeId}; a new node needs an empty folder`,
    );
  }
  if (isNamed) return identity;
  if (claim.isNamedLater) {
    // A killed process may have left a name that a power cut would remove. Other nodes will learn
    // of the directory, so the name must be durable.
    await ports.files.syncDirectory(directory);
    return identity;
  }
  return await nameCluster(directory, identity, claim.clusterId ?? randomId(ports.random), ports);
}

/** `undefined` if the folder has no identity. Throws `IdentityError` if it is damaged. */
export async function readIdentity(
  directory: string,
  files: FileSystem,
): Promise<Identity | undefined> {
  const path = `${directory}/${IDENTITY_FILE}`;
  const text = await readText(files, path);
  return text === undefined ? undefined : parseIdentity(path, text);
}

/** Writes the cluster id into the identity. It is durable when this resolves. */
export async function nameCluster(
  directory: string,
  identity: Identity,
  clusterId: string,
  { files }: { readonly files: FileSystem },
): Promise<Identity> {
  const named = { ...identity, clusterId };
  await replaceFile(files, directory, IDENTITY_FILE, contentOf(named));
  return named;
}

async function createIdentity(
  directory: string,
  claim: IdentityClaim,
  ports: { readonly files: FileSystem; readonly random: Random },
): Promise<Identity> {
  const names = await ports.files.list(directory);
  const foreign = names.find((name) => !namesBeforeIdentity.test(name) && !isDesktopFile(name));
  if (foreign !== undefined) {
    const hint = foreign === CHECKPOINT_FILE ? `. ${IDENTITY_ADVICE}` : '; give an empty folder';
    throw new IdentityError(
      `${directory} holds ${foreign}, but no ${IDENTITY_FILE} says whose it is${hint}`,
    );
  }
  const identity: Identity = {
    clusterId: claim.isNamedLater ? '' : (claim.clusterId ?? randomId(ports.random)),
    nodeId: claim.nodeId,
    directoryId: randomId(ports.random),
  };
  const write = claim.isNamedLater ? replaceFile : swapFile;
  await write(ports.files, directory, IDENTITY_FILE, contentOf(identity));
  return identity;
}

const contentOf = (identity: Identity): Uint8Array =>
  new TextEncoder().encode(formatIdentity(identity));

function formatIdentity(identity: Identity): string {
  const fields = { formatVersion: FORMAT_VERSION, ...identity };
  return `${JSON.stringify({ ...fields, crc: checksum(fields) }, null, 2)}\n`;
}

function parseIdentity(path: string, text: string): Identity {
  let fields: Record<string, unknown>;
  try {
    fields = JSON.parse(text) as Record<string, unknown>;
  } catch (cause) {
    throw unreadable(path, cause);
  }
  const { formatVersion, clusterId, nodeId: node, directoryId, crc } = fields ?? {};
  // A newer version may have changed everything else, including the checksum.
  if (typeof formatVersion === 'number' && formatVersion > FORMAT_VERSION) {
    throw new IdentityError(
      `${path} has format ${formatVersion}, this program knows up to ${FORMAT_VERSION}; run the version that wrote it, or a later one`,
    );
  }
  if (crc !== checksum({ formatVersion, clusterId, nodeId: node, directoryId })) {
    throw unreadable(path);
  }
  return {
    clusterId: clusterId as string,
    nodeId: nodeId(node as number),
    directoryId: directoryId as string,
  };
}

const checksum = (fields: object): string =>
  crc32c(new TextEncoder().encode(JSON.stringify(fields)))
    .toString(16)
    .padStart(8, '0');

const unreadable = (path: string, cause?: unknown): IdentityError =>
  new IdentityError(
    `${path} is damaged, so it cannot be told whose data this is. ${IDENTITY_ADVICE}`,
    { cause },
  );

async function readText(files: FileSystem, path: string): Promise<string | undefined> {
  try {
    return new TextDecoder().decode(await files.readFile(path));
  } catch (error) {
    if (error instanceof FileError && error.code === 'ENOENT') return undefined;
    throw error;
  }
}

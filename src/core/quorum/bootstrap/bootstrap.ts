import type { NodeId } from '../../../base/model/ids.ts';
import {
  type Configuration,
  isMember,
  isPossible,
  isVoter,
  type Member,
  memberOf,
  sameMember,
} from '../../raft/configuration.ts';

import { lostDisk } from './lost-disk.ts';

/** A voter as the settings of a node list it. */
export interface ListedVoter {
  readonly id: NodeId;
  readonly address: string;
}

export interface KnownLeader {
  readonly id: NodeId;
  /** Where it listens for its peers; empty if that is not known. */
  readonly address: string;
}

/** A node's description of the cluster that it belongs to. */
export interface FormedCluster {
  readonly clusterId: string;
  /** The members with which the cluster was formed, at index 0 of the log. */
  readonly initial: Configuration;
  /** The members now, as far as the node knows. */
  readonly current: Configuration;
  readonly leader: KnownLeader | undefined;
}

/** A node's description of itself. */
export interface Introduction {
  readonly self: Member;
  /** The cluster id that it was configured with; empty if none. */
  readonly clusterId: string;
  readonly voters: readonly ListedVoter[];
  /** Where it listens for its peers; empty if nowhere. */
  readonly address: string;
  /** The listed voters that have answered in its last round, each at its own address. */
  readonly seen: readonly Member[];
  /** Absent on an empty node. */
  readonly formed: FormedCluster | undefined;
  /** A random id of its process. */
  readonly processId: string;
  /** The free space on the disk of an empty node; 0 if it is not known. */
  readonly freeBytes: number;
}

/** The result of one round of asking the listed voters. */
export type BootstrapDecision =
  /** Nothing is wrong, and the node asks again. */
  | { readonly kind: 'wait'; readonly reason: string }
  /** The node cannot go on until an operator intervenes, or else the `leader`, if it is named. */
  | { readonly kind: 'refuse'; readonly reason: string; readonly leader?: KnownLeader | undefined }
  /** This node forms the cluster. */
  | { readonly kind: 'form'; readonly clusterId: string | null; readonly initial: Configuration }
  /** The cluster is formed, with this node as a voter. */
  | { readonly kind: 'begin'; readonly clusterId: string; readonly initial: Configuration }
  /** The cluster was formed without this node, which asks the leader to add it as a learner. */
  | { readonly kind: 'join'; readonly cluster: FormedCluster };

/**
 * Decides what an empty node does after it has asked all other listed voters. Pure.
 *
 * Two clusters cannot arise. A node is empty until it has begun durably, and it begins only once.
 * The listed voter with the lowest id forms the cluster. Before that, every listed voter must be
 * empty, have the same list of voters, and have itself reached each of the others as the same
 * member at its listed address. A node that has begun says so. Nothing happens in a cluster before
 * a majority of its voters has begun in it. A node whose disk was wiped is another member, so
 * no node mistakes it for the one that has begun.
 *
 * A node that a formed cluster names, directory id included, may begin there even if much has
 * happened since: its directory is the one that was asked, and it has never voted.
 *
 * @param responses those of the listed voters that were reached, whatever they say
 */
export function decide(
  own: Introduction,
  responses: ReadonlyMap<NodeId, Introduction>,
): BootstrapDecision {
  const misled = misledBy(own, responses);
  if (misled !== undefined) return refuse(misled);
  const formed = formedClusters(responses);
  if (formed.length > 0) return enter(own, formed);
  if (!own.voters.some(({ id }) => id === own.self.id)) {
    return wait(
      responses.size === 0
        ? 'no listed voter answers'
        : 'no listed voter that answers has a cluster yet',
    );
  }
  const unreached = own.voters.filter(({ id }) => id !== own.self.id && !responses.has(id));
  if (unreached.length > 0) {
    const who = unreached.map(({ id, address }) => `${id}@${address}`).join(', ');
    return wait(`a cluster is formed when all voters are there; not reached: ${who}`);
  }
  return form(own, [...responses.values()]);
}

const wait = (reason: string): BootstrapDecision => ({ kind: 'wait', reason });
const refuse = (reason: string): BootstrapDecision => ({ kind: 'refuse', reason });

/** Finds an address that leads to another node, or an id that two nodes have. */
function misledBy(
  { self, voters }: Introduction,
  responses: ReadonlyMap<NodeId, Introduction>,
): string | undefined {
  for (const [id, response] of responses) {
    const address = voters.find((voter) => voter.id === id)?.address;
    const found = response.self;
    if (sameMember(found, self)) {
      return `the address ${address} of voter ${id} is that of this node, ${self.id}`;
    }
    if (found.id === self.id) {
      return `id ${self.id} is used twice: by this node with data directory ${self.directoryId} and by one with ${found.directoryId} at ${address}`;
    }
    if (found.id !== id) return `at the address ${address} of voter ${id} is node ${found.id}`;
  }
  return undefined;
}

/**
 * The clusters that the responses name, each with the newest information as far as that can be
 * seen.
 */
function formedClusters(responses: ReadonlyMap<NodeId, Introduction>): FormedCluster[] {
  const clusters = new Map<string, FormedCluster>();
  for (const { self, formed } of responses.values()) {
    if (formed === undefined || !isPossible(formed.initial)) continue;
    const known = clusters.get(formed.clusterId);
    // The leader's own response counts most, then one from a node that knows a leader.
    const rank = newsRank(self, formed);
    if (known === undefined || rank > newsRank(undefined, known)) {
      clusters.set(formed.clusterId, formed);
    }
  }
  return [...clusters.values()];
}

const newsRank = (from: Member | undefined, { leader }: FormedCluster): number =>
  leader === undefined ? 0 : leader.id === from?.id ? 2 : 1;

function enter(own: Introduction, clusters: readonly FormedCluster[]): BootstrapDecision {
  const wanted = own.clusterId;
  const [cluster, other] =
    wanted === '' ? clusters : clusters.filter(({ clusterId }) => clusterId === wanted);
  if (cluster === undefined) {
    const found = clusters.map(({ clusterId }) => clusterId).join(', ');
    return refuse(`this node is to be of cluster ${wanted}, but the listed voters are of ${found}`);
  }
  if (other !== undefined) {
    return refuse(
      `the listed voters are of two clusters, ${cluster.clusterId} and ${other.clusterId}: list those of one`,
    );
  }
  const { self } = own;
  const { clusterId, initial, current } = cluster;
  if (isVoter(initial, self) && isMember(current, self)) {
    return { kind: 'begin', clusterId, initial };
  }
  const namesake = memberOf(current, self.id);
  if (namesake !== undefined && !sameMember(namesake, self)) {
    const reason = `node ${self.id} of cluster ${clusterId} has data directory ${namesake.directoryId}, this one is ${self.directoryId}: it is empty or another disk; ${lostDisk(self.id)}; an additional node needs a node id of its own, and an empty folder`;
    return { kind: 'refuse', reason, leader: cluster.leader };
  }
  return { kind: 'join', cluster };
}

/** Called when all listed voters have answered and all are empty. */
function form(own: Introduction, others: readonly Introduction[]): BootstrapDecision {
  const all = [own, ...others];
  const disagreeing = others.find((other) => !isSameList(own.voters, other.voters));
  if (disagreeing !== undefined) {
    return refuse(
      `node ${own.self.id} was given the voters ${listOf(own.voters)}, node ${disagreeing.self.id} the voters ${listOf(disagreeing.voters)}: give all the same`,
    );
  }
  const clusterIds = [...new Set(all.map(({ clusterId }) => clusterId).filter((id) => id !== ''))];
  if (clusterIds.length > 1) {
    return refuse(`the voters were given different cluster ids: ${clusterIds.join(', ')}`);
  }
  const voters = all.map(({ self }) => self).toSorted((a, b) => a.id - b.id);
  const directories = new Set(voters.map(({ directoryId }) => directoryId));
  if (directories.size < voters.length) {
    return refuse(
      'two voters have the same data directory: one is a copy of the other, and must be emptied',
    );
  }
  if (voters[0]!.id !== own.self.id) {
    return wait(`all voters are there; node ${voters[0]!.id} forms the cluster`);
  }
  for (const other of others) {
    const strange = voters.find((voter) => !hasReached(other, voter));
    if (strange === undefined) continue;
    const met = other.seen.find(({ id }) => id === strange.id);
    const what =
      met === undefined
        ? `has not yet reached node ${strange.id}`
        : `reaches under id ${strange.id} a node with data directory ${met.directoryId}, not ${strange.directoryId}: if it stays so the id is used twice`;
    return wait(`all voters are there; node ${other.self.id} ${what}`);
  }
  return { kind: 'form', clusterId: clusterIds[0] ?? null, initial: { voters, learners: [] } };
}

const isSameList = (a: readonly ListedVoter[], b: readonly ListedVoter[]): boolean =>
  idsOf(a) === idsOf(b);

const idsOf = (voters: readonly ListedVoter[]): string =>
  voters
    .map(({ id }) => id)
    .toSorted((a, b) => a - b)
    .join();

const listOf = (voters: readonly ListedVoter[]): string =>
  voters.map(({ id, address }) => `${id}@${address}`).join(',');

const hasReached = ({ self, seen }: Introduction, voter: Member): boolean =>
  voter.id === self.id || seen.some((each) => sameMember(each, voter));

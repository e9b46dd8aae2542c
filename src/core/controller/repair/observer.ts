import type { Clock } from '../../../base/env/ports.ts';
import type { DiskSize } from '../../../base/model/disk-report.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import { isActive, type MetadataImage } from '../../metadata/image.ts';
import type { QuorumMember } from '../api/quorum-api.ts';
import { hasOtherDirectory } from '../brokers/register-broker.ts';
import type { Observed } from '../change-plan.ts';
import type { MetadataReplica } from '../metadata-replica.ts';
import { type RepairConfig, repairConfigOf } from './repair-config.ts';
import { type Applicant, roomOn, type Situation } from './situation.ts';
import { type Standing, Standings, steadyMsOf } from './standings.ts';

/** A node that is kept out asks again every second. */
const APPLICANT_MS = 4_000;
/** Anybody who reaches the peer port can apply. */
const MAX_APPLICANTS = 1_000;

/** Collects what the active controller knows beside the metadata. */
export class Observer implements Observed {
  readonly #config: RepairConfig;
  readonly #clock: Clock;
  readonly #replica: Pick<MetadataReplica, 'image'>;
  readonly #standings = new Standings();
  readonly #disks = new Map<NodeId, DiskSize>();
  readonly #applicants = new Map<string, Applicant & { readonly heardMs: number }>();
  #relievedMs = Number.NEGATIVE_INFINITY;

  constructor(
    config: RepairConfig,
    clock: Clock,
    replica: Pick<MetadataReplica, 'image' | 'onImage' | 'whenActive'>,
  ) {
    this.#config = config;
    this.#clock = clock;
    this.#replica = replica;
    replica.onImage((before, after) => {
      this.#standings.follow(before, after, clock.monotonicMs(), this.#delayMsIn(after));
      // The node has come with the right data directory. If a second process runs, it asks again.
      for (const [key, { nodeId }] of this.#applicants)
        if (isActive(after.brokers.get(nodeId)) && !isActive(before.brokers.get(nodeId)))
          this.#applicants.delete(key);
    });
    replica.whenActive(() => {
      this.#standings.reset(replica.image, clock.monotonicMs());
      this.#disks.clear();
    });
  }

  noteDisk(nodeId: NodeId, disk: DiskSize): void {
    this.#disks.set(nodeId, disk);
  }

  noteApplicant(applicant: Applicant): void {
    if (this.#applicants.size >= MAX_APPLICANTS) this.#applicants.clear();
    const heardMs = this.#clock.monotonicMs();
    this.#applicants.set(`${applicant.nodeId} ${applicant.directoryId}`, { ...applicant, heardMs });
  }

  /** Call it while replicas are leaving a full disk. */
  noteRelief(): void {
    this.#relievedMs = this.#clock.monotonicMs();
  }

  isGone(nodeId: NodeId): boolean {
    return this.#standingOf(this.#replica.image, nodeId) === 'gone';
  }

  roomOf(nodeId: NodeId): number {
    return roomOn(this.#disks.get(nodeId));
  }

  situation(image: MetadataImage, members: readonly QuorumMember[]): Situation {
    const nowMs = this.#clock.monotonicMs();
    for (const [key, { heardMs }] of this.#applicants)
      if (nowMs - heardMs > APPLICANT_MS) this.#applicants.delete(key);
    const config = repairConfigOf(image, this.#config);
    const ids = [...image.brokers.keys()];
    return {
      ...config,
      image,
      members,
      standings: new Map(ids.map((id) => [id, this.#standingOf(image, id)])),
      applicants: [...this.#applicants.values()].filter((each) => isKeptOut(image, members, each)),
      disks: new Map(this.#disks),
      mayRelieve: nowMs - this.#relievedMs >= 2 * steadyMsOf(config.repairDelayMs),
    };
  }

  #standingOf(image: MetadataImage, nodeId: NodeId): Standing {
    return this.#standings.of(image, nodeId, this.#clock.monotonicMs(), this.#delayMsIn(image));
  }

  #delayMsIn(image: MetadataImage): number {
    return repairConfigOf(image, this.#config).repairDelayMs;
  }
}

/** Whether another or a newer data directory has the id, as a member or as a broker with replicas. */
function isKeptOut(
  image: MetadataImage,
  members: readonly QuorumMember[],
  { nodeId, directoryId, disk }: Applicant,
): boolean {
  if (disk === 'older copy') return true;
  const member = members.find((each) => each.nodeId === nodeId);
  return member === undefined
    ? hasOtherDirectory(image, nodeId, directoryId)
    : member.directoryId !== directoryId;
}

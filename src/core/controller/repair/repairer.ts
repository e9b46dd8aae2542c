import { orAbort, withTimeout } from '../../../base/env/abortable.ts';
import { inSlices } from '../../../base/env/in-slices.ts';
import { PeriodicTask, type PeriodicTaskDeps } from '../../../base/env/periodic-task.ts';
import type { Clock } from '../../../base/env/ports.ts';
import { ApiError } from '../../../base/model/errors.ts';
import type { NodeId } from '../../../base/model/ids.ts';
import type { ReportReplicasResponse } from '../../../base/rpc/generated/varve/internal/v1/repair.ts';
import type { Logger } from '../../../base/telemetry/logger.ts';
import { isActive, type MetadataImage } from '../../metadata/image.ts';
import type { Controller } from '../controller.ts';
import type { QuorumAdmin } from '../quorum-admin.ts';
import { leaderlessDeleted } from './deleted-topics.ts';
import { needsOf } from './needs.ts';
import type { Observer } from './observer.ts';
import type { RepairConfig } from './repair-config.ts';
import { type Evidence, type Finding, type Need, Report, type Situation } from './situation.ts';
import { takeStep } from './take-step.ts';
import { weaknessesOf } from './weaknesses.ts';

const MAX_TICK_MS = 1_000;
/** A step that the evidence or the controller has refused is tried again after so many ticks. */
const RETRY_TICKS = 10;
/** After a look that has found nothing to do, the next waits this many times as long as it took. */
const IDLE_FACTOR = 20;
/** Health is told to check again if the findings take longer. */
const FINDINGS_MS = 1_000;
/** A change of a disk's use counts from this share on. */
const DISK_STEP = 0.02;

export interface RepairerDeps extends PeriodicTaskDeps {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly controller: Controller;
  readonly quorum: QuorumAdmin;
  readonly observer: Observer;
  /** The nodes in `controller.quorum.voters`. */
  readonly listedIds: readonly NodeId[];
  /** Rejects with `ApiError`. */
  report(nodeId: NodeId, position: number): Promise<ReportReplicasResponse>;
  /** The data directory of the node at a peer address; undefined unless an empty one answers. */
  directoryAt(address: string): Promise<string | undefined>;
}

/** Repairs the cluster while this node is the active controller, and tells health about it. */
export class Repairer {
  readonly #deps: RepairerDeps;
  readonly #needs = new Latest((situation) => inSlices(needsOf(situation), this.#deps));
  readonly #weaknesses = new Latest(async (situation) => {
    const find = (known: Situation) =>
      inSlices(weaknessesOf(known, this.#deps.listedIds), this.#deps);
    const assumed = await find(situation);
    // A rebalance is advised only if the replicas fit, and only the brokers know their sizes.
    const advisesMoves = assumed.some(
      ({ kind }) => kind === 'broker-empty' || kind === 'replicas-together',
    );
    return advisesMoves
      ? await find({ ...situation, evidence: await this.#gather(situation) })
      : assumed;
  });
  readonly #tickMs: number;
  #task: PeriodicTask | undefined;
  #restUntilMs = Number.NEGATIVE_INFINITY;
  /** What the last look with evidence has found, if that has not led to a step. */
  #refused: { readonly key: Key; readonly needs: readonly Need[]; ticksLeft: number } | undefined;
  #isRelieving = false;

  constructor({ repairDelayMs }: RepairConfig, deps: RepairerDeps) {
    this.#deps = deps;
    this.#tickMs = Math.min(MAX_TICK_MS, Math.ceil(repairDelayMs / 30));
    const options = {
      name: 'repair the cluster',
      intervalMs: this.#tickMs,
      run: () => this.#tick(),
    };
    deps.controller.replica.whenActive((isLeading) => {
      this.#task?.stop();
      this.#task = isLeading ? new PeriodicTask(deps, options).start() : undefined;
      this.#refused = undefined;
    });
  }

  /** Empty unless this node is the active controller. All are about the situation as it is now. */
  async findings(): Promise<readonly Finding[]> {
    if (this.#task === undefined) return [];
    const situation = this.#situation();
    const found = leaderlessDeleted(situation.image);
    const find = async (late: AbortSignal): Promise<readonly Finding[]> => {
      const assumed = await this.#needs.of(situation, late);
      const refused = this.#refused;
      const needs = refused && isSameKey(keyOf(situation), refused.key) ? refused.needs : assumed;
      found.push(...needs.map((need) => findingOf(need, situation)));
      // Only the needs know why an empty broker gets nothing, and a rebalance would ignore that.
      return (await this.#weaknesses.of(situation, late)).filter(
        ({ kind, nodeIds }) =>
          kind !== 'broker-empty' ||
          !needs.some((need) => need.nodeIds?.some((id) => nodeIds?.includes(id))),
      );
    };
    const rest = await withTimeout(FINDINGS_MS, this.#deps.timers, find, [UNFINISHED]);
    return [...found, ...rest];
  }

  #situation(image: MetadataImage = this.#deps.controller.image): Situation {
    const { observer, quorum } = this.#deps;
    return observer.situation(image, quorum.here.members);
  }

  async #tick(): Promise<void> {
    const { clock, observer } = this.#deps;
    const [task, beganMs] = [this.#task, clock.monotonicMs()];
    if (this.#isRelieving) observer.noteRelief();
    const situation = this.#situation();
    if (situation.repairMode === 'off') this.#refused = undefined;
    const isResting = beganMs < this.#restUntilMs && situation.applicants.length === 0;
    if (situation.repairMode === 'off' || isResting) return;
    const key = keyOf(situation);
    if (this.#refused && isSameKey(key, this.#refused.key) && --this.#refused.ticksLeft > 0) return;
    const assumed = await this.#needs.of(situation);
    this.#isRelieving &&= assumed.some(({ isUnderWay }) => isUnderWay);
    if (!hasStep(assumed)) {
      this.#restAfter(beganMs);
      this.#refused = undefined;
      return;
    }
    const evidence = await this.#gather(situation);
    const gatheredMs = clock.monotonicMs();
    const needs = await inSlices(needsOf({ ...situation, evidence }), this.#deps);
    if (!hasStep(needs)) this.#restAfter(gatheredMs);
    // A new term has new clocks.
    if (this.#task !== task) return;
    const left = await this.#takeFirst(needs, evidence);
    this.#refused = left && { key, needs: left, ticksLeft: RETRY_TICKS };
  }

  #restAfter(beganMs: number): void {
    const nowMs = this.#deps.clock.monotonicMs();
    this.#restUntilMs = nowMs + IDLE_FACTOR * (nowMs - beganMs);
  }

  /** Takes the first step that is not refused. Otherwise returns the needs, with the refusals. */
  async #takeFirst(needs: readonly Need[], evidence: Evidence): Promise<Need[] | undefined> {
    const situationIn = (image: MetadataImage) => ({ ...this.#situation(image), evidence });
    const left: Need[] = [];
    for (const { step, ...need } of needs) {
      try {
        if (step === undefined) left.push(need);
        else {
          await takeStep(step, need.cause, { ...this.#deps, situationIn });
          this.#isRelieving ||= step.kind === 'relieve';
          return undefined;
        }
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
        // The message may name topics that the reader of the finding must not see.
        left.push({
          ...need,
          cause: `${need.cause}, but that has failed with ${error.error.name}`,
        });
        this.#deps.logger.warn({ err: error }, 'a step of the repair has failed');
      }
    }
    return left;
  }

  async #gather({ image, applicants }: Situation): Promise<Evidence> {
    const reports = new Map<NodeId, Report>();
    const directories = new Map<NodeId, string>();
    const askBroker = async (nodeId: NodeId): Promise<void> => {
      try {
        reports.set(nodeId, new Report(await this.#deps.report(nodeId, image.position)));
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
      }
    };
    const findApplicant = async (nodeId: NodeId): Promise<void> => {
      const address = image.brokers.get(nodeId)?.peerAddress;
      directories.set(nodeId, (address && (await this.#deps.directoryAt(address))) ?? '');
    };
    await Promise.all([
      ...[...image.brokers.values()].filter(isActive).map(({ nodeId }) => askBroker(nodeId)),
      ...applicants.map(({ nodeId }) => findApplicant(nodeId)),
    ]);
    return { reports, directories };
  }
}

const hasStep = (needs: readonly Need[]): boolean => needs.some(({ step }) => step !== undefined);

function findingOf({ step, isUnderWay, ...need }: Need, { repairMode }: Situation): Finding {
  if (isUnderWay) return { kind: 'repair-running', ...need };
  if (step === undefined || repairMode === 'off') return { kind: 'repair-needed', ...need };
  const nextStep =
    step.kind === 'replace'
      ? ({ kind: 'refill', nodeIds: [step.applicant.nodeId] } as const)
      : 'the controller is taking care of that';
  return { kind: 'repair-running', ...need, nextStep };
}

const UNFINISHED: Finding = {
  kind: 'repair-not-checked',
  cause: 'the controller has not finished looking for repairs and weak placements',
  nextStep: 'check again',
};

/** Equal for situations that lead to the same decisions. Its parts are compared by identity. */
type Key = readonly unknown[];

function keyOf({ image, standings, members, applicants, disks, ...rest }: Situation): Key {
  const uses = [...disks].map(([id, { freeBytes = 0, totalBytes = 1 }]) => [
    id,
    Math.floor(freeBytes / totalBytes / DISK_STEP),
  ]);
  const fields = ['nodeId', 'directoryId', 'role', 'isHeardOf', 'disk'];
  const { topics, brokers, brokerConfigs, degradedBrokers, repair } = image;
  const texts = [
    JSON.stringify([[...standings], uses, rest]),
    JSON.stringify([members, applicants], fields),
  ];
  return [topics, brokers, brokerConfigs, degradedBrokers, repair, ...texts];
}

const isSameKey = (a: Key, b: Key): boolean => a.every((part, at) => part === b[at]);

/** Keeps the result for the last situation, so that a cluster at rest costs nothing. One run at a time. */
class Latest<Result> {
  readonly #work: (situation: Situation) => Promise<Result>;
  #last: { readonly key: Key; readonly result: Promise<Result> } | undefined;
  #isBusy = false;

  constructor(work: (situation: Situation) => Promise<Result>) {
    this.#work = work;
  }

  /** Waits for the end of a run for another situation. */
  async of(situation: Situation, signal?: AbortSignal): Promise<Result> {
    const key = keyOf(situation);
    while (this.#last) {
      if (isSameKey(key, this.#last.key)) return await this.#last.result;
      if (!this.#isBusy) break;
      await orAbort(this.#last.result, signal);
    }
    this.#isBusy = true;
    const result = this.#work(situation).finally(() => {
      this.#isBusy = false;
    });
    this.#last = { key, result };
    return await result;
  }
}

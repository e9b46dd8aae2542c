import { inspect, isDeepStrictEqual } from 'node:util';
import { backupMethods } from '../../../src/base/rpc/api/services.ts';
import type { Client } from '../../../src/client/api/client.ts';
import { COORDINATOR_TOPICS } from '../../../src/core/metadata/image.ts';
import { Archive, PAGING, type Paging } from '../../../src/features/backup/archive.ts';
import { Cluster, isPassing } from '../../../src/features/backup/cluster.ts';
import { backUpContinuously } from '../../../src/features/backup/continuous.ts';
import { type BackupDeps, createBackup, leaseDeps } from '../../../src/features/backup/create.ts';
import type { Manifest } from '../../../src/features/backup/manifest.ts';
import { pruneBackups } from '../../../src/features/backup/prune.ts';
import { keeping } from '../../../src/features/backup/prune-rules.ts';
import { inCluster, readProgress } from '../../../src/features/backup/restore/progress.ts';
import {
  type Plan,
  type RestoreOptions,
  restoreBackup,
} from '../../../src/features/backup/restore.ts';
import { followBackups } from '../../../src/features/backup/standby/follow.ts';
import { Transfer } from '../../../src/features/backup/transfer.ts';
import { verifyBackups } from '../../../src/features/backup/upkeep.ts';
import { MemoryStore, TINY_PAGES } from '../../unit/features/backup/backup-world.ts';
import { connected, type Scene } from '../actors/scene.ts';
import { type Company, passing } from '../whole/company.ts';
import { EXISTS } from '../whole/topic-events.ts';
import { type Ledger, NEVER } from './ledger.ts';
import { watched } from './links.ts';
import { demand, type Outcome } from './outcome.ts';
import { groupOffsets, NOW } from './state-checks.ts';

class Outage extends Error {}

/** Runs the commands of `varve backup` on one destination, and repeats those that a fault ends. */
export class Operator {
  readonly #company: Company;
  readonly #ledger: Ledger;
  readonly #paging: Paging;
  readonly #store = new MemoryStore();
  /** The destination fails once, at this access to records from now on. */
  #failsAt = NEVER;

  constructor(company: Company, ledger: Ledger) {
    this.#company = company;
    this.#ledger = ledger;
    this.#paging = [PAGING, TINY_PAGES, { ...TINY_PAGES, longHistory: 0 }][
      company.random.below(3)
    ]!;
    this.#store.nowMs = ledger.nowMs;
    this.#store.before = async (_, name) => {
      await company.pause(company.random.below(3));
      if (/^(data|packs)\//.test(name) && --this.#failsAt === 0)
        throw new Outage('the destination is away');
    };
  }

  ids(): Promise<string[]> {
    return new Archive(this.#store).ids();
  }

  connect(scene: Scene = this.#company.world.scene): Promise<Client> {
    return connected(scene, { auth: this.#company.world.cluster.admin!, requestTimeoutMs: 5_000 });
  }

  async backUp(): Promise<void> {
    const company = this.#company;
    const { random, world } = company;
    const kind = random.pick(['plain', 'plain', 'full', 'continuous', 'continuous']);
    if (random.chance(0.2)) this.#failsAt = random.between(1, 4);
    const stop = new AbortController();
    let made = 0;
    const onBackup = async ({ id, timeMs, isLoose }: Manifest): Promise<void> => {
      this.#ledger.backups.set(id, {
        fromMs: timeMs,
        toMs: this.#ledger.nowMs(),
        isLoose: isLoose === true,
      });
      company.note(`BACKUP ${id}, ${kind}, of ${timeMs}`);
      company.count(`${kind} backups`);
      if (++made === 2) stop.abort();
    };
    const create = (deps: BackupDeps) =>
      kind === 'continuous'
        ? backUpContinuously(deps, 100, onBackup)
        : createBackup(deps, kind === 'full').then(onBackup);
    await this.#command(world.scene, create, stop.signal);
    this.#failsAt = NEVER;
  }

  /** Follows until a backup is applied, or is killed before. */
  async follow(standby: Scene): Promise<void> {
    const company = this.#company;
    const stop = new AbortController();
    if (company.random.chance(0.3))
      void company.pause(company.random.below(300)).then(() => stop.abort());
    const onApplied = async ({ id }: Manifest): Promise<void> => {
      company.note(`FOLLOWED ${id}`);
      stop.abort();
    };
    const run = (deps: BackupDeps) =>
      followBackups(deps, {}, onApplied).catch((error) => {
        if (!stop.signal.aborted) throw error;
      });
    await this.#command(standby, run, stop.signal);
  }

  prune(keep: number): Promise<void> {
    return this.#command(this.#company.world.scene, async (deps) => {
      const { removed } = await pruneBackups(leaseDeps(deps), { stays: keeping(keep, NEVER) });
      for (const _ of removed) this.#company.count('pruned backups');
    });
  }

  async verify(): Promise<void> {
    const transfer = new Transfer(this.#company.world.scene.env);
    const damage = await verifyBackups(new Archive(this.#store), await this.ids(), transfer);
    this.#company.report(
      damage.map((one) => ({ checker: 'backups stay whole', problem: JSON.stringify(one) })),
    );
  }

  /** Some restores follow a dry run, and some a run with other options that has failed halfway. */
  async restore(scene: Scene, options: RestoreOptions, hasOriginal = false): Promise<Outcome> {
    const company = this.#company;
    const { random } = company;
    company.note(`RESTORE ${JSON.stringify(options)}`);
    const backups = await this.ids();
    const earlierWarnings = random.chance(0.3) ? await this.#interrupt(scene, options) : [];
    const dry = random.chance(0.3) ? await this.#dryRun(scene, options) : undefined;
    let pruning: Promise<void> | undefined;
    const runs: Pick<Outcome, 'plan' | 'warnings'>[] = [];
    await this.#command(scene, async (deps) => {
      const warnings: string[] = [];
      const warn = (text: string) => void warnings.push(text);
      await restoreBackup({ ...deps, warn }, options, async (plan) => {
        company.note(`PLAN ${JSON.stringify(plan)}`);
        runs.push({ plan, warnings });
        // A timer prunes meanwhile. The restore of the cluster is the last that needs old backups.
        if (options.topic === undefined) pruning = this.prune(1);
      }).catch((error) => {
        // The run before has missed only its last answer.
        if (error.code !== EXISTS || runs.length === 0) throw error;
      });
    });
    await pruning;
    if (dry !== undefined)
      demand(
        { company, options },
        'a dry run shows the real plan',
        isDeepStrictEqual(dry, runs[0]!.plan),
        JSON.stringify(dry),
      );
    await company.spread();
    await company.pause(100);
    const client = await this.connect(scene);
    return {
      ...runs.at(-1)!,
      company,
      ledger: this.#ledger,
      client,
      options,
      backups,
      hasOriginal,
      earlierWarnings,
    };
  }

  async #dryRun(scene: Scene, options: RestoreOptions): Promise<Plan> {
    const company = this.#company;
    let plan!: Plan;
    await this.#command(scene, async (deps) => {
      let isStandby = false;
      const state = async () => {
        const { topics, access, queues, brokerConfigs, standby } = (await deps.cluster.snapshot())
          .image;
        isStandby = standby !== undefined;
        const own = [...topics.values()].filter(({ name }) => !COORDINATOR_TOPICS.has(name));
        const files = [...this.#store.objects.keys()];
        return [
          own.map(({ name, configs, restore }) => [name, configs, restore]),
          access,
          queues,
          brokerConfigs,
          standby,
          files,
        ];
      };
      const readOffsets = async (): Promise<Map<number, number>> => {
        if (!isStandby) return await groupOffsets(deps.cluster.client);
        // A standby describes no groups.
        const { groups } = await readProgress(inCluster(deps.cluster), {
          groups: true,
          queues: false,
        });
        const stored = [...groups.values()].flatMap((each) => [...each.values()]);
        return new Map(stored.map(({ partition, offset }) => [partition.partition, offset]));
      };
      const before = await state();
      const offsets = await readOffsets();
      ({ plan } = await restoreBackup(deps, { ...options, isDryRun: true }));
      const changes: unknown[] = (await state()).flatMap((after, at) =>
        isDeepStrictEqual(after, before[at]) ? [] : { before: before[at], after },
      );
      const offsetsAfter = await readOffsets();
      // Copies follow the traffic at once, so the marker of its last commit may arrive meanwhile.
      for (const [at, offset] of options.as ? offsetsAfter : [])
        if (this.#ledger.offsetsAt(at, NOW).includes(offset)) offsets.set(at, offset);
      if (!isDeepStrictEqual(offsets, offsetsAfter)) changes.push({ offsets, offsetsAfter });
      demand(
        { company, options },
        'a dry run changes nothing',
        changes.length === 0,
        inspect(changes, { depth: 5 }),
      );
    });
    company.count('dry runs');
    return plan;
  }

  /** Ends a run at one of its calls, before it opens its topics. Returns its warnings. */
  async #interrupt(scene: Scene, options: RestoreOptions): Promise<string[]> {
    const { random } = this.#company;
    const others = {
      ...options,
      ...(random.chance(0.5) && { configs: { 'retention.ms': '1' }, force: true }),
      ...(options.topic &&
        !options.as &&
        !options.recordsOnly && { keepsProgress: random.chance(0.5) }),
    };
    const stop = new AbortController();
    let callsLeft = NEVER;
    let lastPaths = [backupMethods.finishRestore.path];
    const transport = watched(scene.transport, (path) => {
      // After this step, the next change of a standby completes its promotion.
      if (path === backupMethods.noteBackup.path)
        lastPaths = [...lastPaths, backupMethods.changeStandby.path];
      if (--callsLeft === 0 || lastPaths.includes(path)) stop.abort();
      return !stop.signal.aborted;
    });
    const warnings: string[] = [];
    const onPlan = async (plan: Plan): Promise<void> => {
      warnings.push(...plan.warnings);
      callsLeft = random.between(2, 30);
    };
    const run = (deps: BackupDeps) =>
      restoreBackup(deps, others, onPlan).catch((error) => {
        if (!stop.signal.aborted) throw error;
      });
    await this.#command({ ...scene, transport }, run, stop.signal);
    this.#company.note(`INTERRUPTED ${JSON.stringify(others)}`);
    this.#company.count('interrupted restores');
    await this.#company.pause(1_000);
    return warnings;
  }

  /** Each run has a client and an archive of its own, as on the command line. */
  #command(
    scene: Scene,
    run: (deps: BackupDeps) => Promise<unknown>,
    signal?: AbortSignal,
  ): Promise<void> {
    const { env } = scene;
    const warn = (text: string): void => this.#company.note(`warning: ${text}`);
    return this.#company.eventually(async () => {
      const client = await this.connect(scene);
      try {
        const cluster = new Cluster(client, env, signal, warn);
        await run({
          archive: new Archive(this.#store, this.#paging),
          warn,
          cluster,
          transfer: new Transfer(env),
        });
        return [];
      } catch (error) {
        if (!(error instanceof Outage || isPassing(error)))
          passing('INVALID_REPLICATION_FACTOR')(error);
        warn(`${error}`);
        return [{ checker: 'commands succeed', problem: `${error}` }];
      } finally {
        await client.close().catch(passing());
      }
    });
  }
}

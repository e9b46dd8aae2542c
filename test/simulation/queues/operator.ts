import type { Admin } from '../../../src/client/api/admin.ts';
import { answered, type Scene, sleep } from '../actors/scene.ts';
import { isInterruption, QUEUE, type QueueHistory, TOPIC } from './queue-history.ts';

const OPTIONS = { timeoutMs: 5_000 };
const STATES = [undefined, 'waiting', 'running', 'retrying', 'retrying'] as const;

/** Lists jobs, and retries or drops some. */
export async function steerJobs(scene: Scene, admin: Admin): Promise<void> {
  const random = scene.random.fork('steering');
  const steer = async (): Promise<unknown> => {
    const { jobs } = await admin.listJobs(QUEUE, {
      ...OPTIONS,
      state: random.pick(STATES),
      limit: random.pick([5, 100]),
    });
    // Some are finished or running by then.
    await sleep(scene, random.pick([0, 0, 3]));
    const ids = jobs
      .filter(({ id }) => id.startsWith(`${TOPIC}/`) && random.chance(4 / jobs.length))
      .map(({ id }) => id);
    if (random.chance(0.6)) return admin.dropJobs(QUEUE, { ids }, OPTIONS);
    return admin.retryJobs(QUEUE, random.chance(0.2) ? { all: true } : { ids }, OPTIONS);
  };
  while (!scene.isOver()) {
    await sleep(scene, random.between(3, 30));
    await steer().catch(passInterruption);
  }
}

/** Pauses the queue and alters its settings. Its limits never exceed those of the rules. */
export async function alterQueue(scene: Scene, admin: Admin, history: QueueHistory): Promise<void> {
  const random = scene.random.fork('alterations');
  const { rate, concurrency, perKey } = history.rules;
  const alter = async (): Promise<void> => {
    const divisor = random.pick([1, 2]);
    const changes = {
      lockMs: random.pick([1_000, 3_000, 9_000]),
      ...(rate && { rate: { ...rate, jobs: rate.jobs / divisor } }),
      ...(concurrency && { concurrency: concurrency / divisor }),
      ...(perKey && { perKey: divisor === 1 ? perKey : { ...perKey, concurrency: 1 } }),
    };
    await admin.alterQueue(QUEUE, changes, OPTIONS);
    history.count('alterations of the queue');
  };
  const pause = async (): Promise<void> => {
    await admin.pauseQueue(QUEUE, OPTIONS).then(() => history.count('pauses'), passInterruption);
    await sleep(scene, random.between(1, 25));
    await answered(scene, (options) => admin.resumeQueue(QUEUE, options));
  };
  while (!scene.isOver()) {
    await sleep(scene, random.between(20, 120));
    await random.pick([alter, pause])().catch(passInterruption);
  }
}

function passInterruption(error: unknown): void {
  if (!isInterruption(error)) throw error;
}

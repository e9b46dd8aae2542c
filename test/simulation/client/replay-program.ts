import { type ClientWorld, isPassing, Process } from './client-world.ts';
import { TABLE } from './writer.ts';

/** Starts again and again, and replays the end of the table until it has caught up. */
export async function replayInStorm(world: ClientWorld): Promise<void> {
  const random = world.random.fork('replay');
  const machine = world.machine('replay');
  while (!world.isOver) {
    const process = new Process(world, machine, '127.0.4.1');
    await process.live(() =>
      catchUp(world, process).catch((error) => {
        if (!isPassing(error)) throw error;
      }),
    );
    await world.sleep(random.below(1_000));
  }
}

async function catchUp({ history }: ClientWorld, process: Process): Promise<void> {
  const end = history.tableEnd;
  let isWarned = false;
  const client = await process.connect((line) => {
    isWarned ||= line.includes('the replay may lack');
  });
  const replay = client.replay(TABLE, { from: { last: 1 }, onOutOfRange: 'earliest' });
  const reading = Array.fromAsync(replay);
  const [{ offsets }] = await Promise.all([replay.caughtUp.finally(() => replay.close()), reading]);
  if (isWarned || end === 0) return;
  history.count('replays that catch up');
  if (offsets[0]! >= end) return;
  const problem = `it has caught up at ${offsets[0]}, but ${end - 1} was acknowledged before it began`;
  history.complaints.push({ checker: 'a replay catches up with all', problem });
}

import { type BackupWorld, strings } from '../backup-world.ts';

export async function offsetsOf({ run, admin }: BackupWorld, group: string): Promise<number[]> {
  return (await run(admin.describeGroup(group))).partitions
    .filter(({ offset }) => offset >= 0)
    .map(({ offset }) => offset);
}

/** Works off a queue, and returns the values with their attempts. */
export async function drain(world: BackupWorld, name: string, fails = (_: string) => false) {
  const seen: string[] = [];
  const queue = world.client.queue(name, strings);
  const running = queue.run(({ value, attempt }) => {
    seen.push(`${value}#${attempt}`);
    if (fails(value!)) throw new Error('not now');
  });
  await world.pass(3_000);
  await world.run(Promise.all([queue.close(), running]));
  return seen.sort();
}

/** A time at which nothing happens. */
export async function moment(world: BackupWorld): Promise<number> {
  await world.pass(200);
  return world.env.clock.wallMs() - 100;
}

/** The CPU time of this thread. Unlike the clock, it stands still while other processes run. */
export function cpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

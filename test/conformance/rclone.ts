import { mkdirSync } from 'node:fs';
import { freePort } from '../support/ports.ts';
import { Daemon } from './deploy/tools.ts';
import { fromCondaForge } from './minio.ts';
import { PASSWORD, S3Server, USER } from './s3-server.ts';

/** `rclone serve s3` on the loopback. It has no telemetry, and looks for updates only on request. */
export async function startRclone(folder: string, bucket: string): Promise<S3Server> {
  const programs = await fromCondaForge('rclone', 'rclone=1.73.3');
  mkdirSync(`${folder}/data/${bucket}`, { recursive: true });
  const address = `127.0.0.1:${await freePort()}`;
  const daemon = new Daemon([
    // It gets none of the user's variables or remotes.
    ...['env', '-i', `HOME=${folder}`, `${programs}/rclone`, '--config', '/dev/null'],
    ...['serve', 's3', '--addr', address, '--auth-key', `${USER},${PASSWORD}`, `${folder}/data`],
  ]);
  const kill = async (): Promise<void> => void (await daemon.stop('SIGKILL'));
  try {
    await daemon.ready(async () => (await fetch(`http://${address}`)).text());
  } catch (error) {
    await kill();
    throw error;
  }
  return new S3Server(address, kill);
}

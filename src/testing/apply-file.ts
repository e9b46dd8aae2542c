import { createReadStream } from 'node:fs';
import { nodeEnv } from '../base/env/node-env.ts';
import type { Admin } from '../client/api/admin.ts';
import { argumentError } from '../client/errors.ts';
import { prepare } from '../tools/apply/prepare.ts';
import { readDeclarations } from '../tools/apply/read-file.ts';
import type { DeclaredTopic } from '../tools/apply/resources.ts';

/** What a test cluster has, where the cluster for which the file was written may have more. */
interface Capacity {
  readonly nodes: number;
  readonly hasBucket: boolean;
}

/** Does what `varve apply --yes` does. */
export async function applyFile(
  admin: Admin,
  path: string | URL,
  capacity: Capacity,
): Promise<void> {
  if (typeof path !== 'string' && !(path instanceof URL))
    throw argumentError('`apply` must be the path or URL of a YAML file');
  const file = await readDeclarations(`${path}`, createReadStream(path));
  const topics = file.topics.map((topic) => scaledDown(topic, capacity));
  // A test that enforces no rights can use a file with ACLs.
  const acls = (await admin.describeCaller()).mode === 'off' ? undefined : file.acls;
  const { steps, run } = await prepare(
    { admin, nowMs: nodeEnv().clock.wallMs() },
    { ...file, topics, acls },
    false,
  );
  for (const step of steps) await run(step);
}

function scaledDown(topic: DeclaredTopic, { nodes, hasBucket }: Capacity): DeclaredTopic {
  const configs = new Map(topic.configs);
  if (Number(configs.get('min.insync.replicas')) > nodes)
    configs.set('min.insync.replicas', `${nodes}`);
  if (!hasBucket) configs.delete('remote.storage.enable');
  const replicationFactor = topic.replicationFactor && Math.min(topic.replicationFactor, nodes);
  return { ...topic, configs, replicationFactor };
}

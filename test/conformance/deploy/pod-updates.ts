import { deepStrictEqual, match, rejects, strictEqual } from 'node:assert/strict';
import { cpSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { delimiter, dirname } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../../support/cluster-processes.ts';
import { example } from '../../support/examples.ts';
import type { Suite } from '../check.ts';
import { execute } from '../command.ts';
import { startApiServer } from './manifests.ts';
import { Daemon, deployPath, owning, PROJECT, tool } from './tools.ts';

/**
 * Kubernetes' API server and controllers. There are no machines: the checks say which pods are
 * ready, and what a command in a pod does.
 */
interface ControlPlane extends AsyncDisposable {
  readonly folder: string;
  run(program: string, ...args: readonly string[]): Promise<string>;
  /** What `kubectl exec` runs from now on: a script that gets its arguments. */
  onExec(script: string): void;
}

async function prepare(folder: string): Promise<ControlPlane> {
  await using stack = new AsyncDisposableStack();
  const { kubeconfig } = stack.use(await startApiServer(folder));
  const manager = await tool('kube-controller-manager');
  stack.use(
    new Daemon([
      ...[manager, `--kubeconfig=${kubeconfig}`, '--leader-elect=false', '--secure-port=0'],
      '--controllers=statefulset,disruption,serviceaccount',
    ]),
  );
  const [bin, exec] = [`${folder}/bin`, `${folder}/exec.sh`];
  mkdirSync(bin);
  const kubectl = `[ "$1" != exec ] || exec sh '${exec}' "$@"\nexec '${await tool('kubectl')}' "$@"`;
  writeFileSync(`${bin}/kubectl`, `#!/bin/sh\n${kubectl}\n`, { mode: 0o755 });
  const onExec = (script: string): void => {
    writeFileSync(`${exec}.new`, script);
    renameSync(`${exec}.new`, exec);
  };
  const PATH = [bin, dirname(manager), process.env['PATH']].join(delimiter);
  const env = { KUBECONFIG: kubeconfig, KUBECACHEDIR: `${folder}/cache`, PATH };
  const run = (program: string, ...args: readonly string[]) => execute(program, args, { env });
  return owning(stack, { folder, run, onExec });
}

/** An installation of the chart, whose pod 0 is down. */
async function install({ run }: ControlPlane, name: string, ...chart: readonly string[]) {
  /** The image tag of each pod, by its number. */
  const tags = async (): Promise<string[]> => {
    const labels = `app.kubernetes.io/instance=${name}`;
    const images = 'jsonpath={.items[*].spec.containers[0].image}';
    const found = await run('kubectl', 'get', 'pods', '-l', labels, '-o', images);
    return found.split(' ').map((image) => image.split(':')[1]!);
  };
  const setStatus = (object: string, status: object) =>
    run('kubectl', 'patch', object, '--subresource=status', '-p', JSON.stringify({ status }));
  const setReady = async (pod: number, isReady: boolean): Promise<void> => {
    // A pod without a machine is replaced at once, so the budget can miss that the evicted one has
    // gone. It would then count the new one as down for two minutes.
    await setStatus(`pdb/${name}`, { disruptedPods: { [`${name}-${pod}`]: null } });
    const conditions = [{ type: 'Ready', status: isReady ? 'True' : 'False' }];
    await setStatus(`pod/${name}-${pod}`, { phase: 'Running', conditions });
  };
  const become = (...wanted: readonly string[]) =>
    until(`the pods are ${wanted.join(' or ')}`, async () => wanted.includes(`${await tags()}`));
  await run('helm', 'install', name, ...chart, '--set', 'image.tag=old');
  await become('old,old,old');
  for (const pod of [0, 1, 2]) await setReady(pod, pod > 0);
  return { tags, setReady, become };
}

const CHART = deployPath('helm');
/** Longer than two rounds of the script. */
const WATCH_MS = 5_000;

const HEALTHY = 'case "$*" in *" -- varve cluster health") ;; *) exit 2 ;; esac';
const UNHEALTHY = 'echo "error: a voter is missing" >&2; exit 1';

/** Runs the command of the manual. */
function updatePods({ run }: ControlPlane, name: string): Promise<string> {
  const command = example('src/manual/operating/kubernetes.md', 'Updates');
  const updated = run('sh', '-c', `cd "$0" && ${command.replace(' varve', ` ${name}`)}`, PROJECT);
  updated.catch(() => {});
  return updated;
}

export const podUpdateSuite: Suite<ControlPlane> = {
  name: 'Kubernetes updates',
  prepare,
  checks: {
    "Kubernetes' own rolling update restarts a pod while another one is down": async (plane) => {
      const options = [CHART, '--set', 'rollingUpdate=true'];
      const { become } = await install(plane, 'rolling', ...options);
      await plane.run('helm', 'upgrade', 'rolling', ...options, '--set', 'image.tag=new');
      await become('old,old,new');
    },

    'update-pods.sh never does, and begins with the pod that is down': async (plane) => {
      const { tags, setReady, become } = await install(plane, 'safe', CHART);
      await plane.run('helm', 'upgrade', 'safe', CHART, '--set', 'image.tag=new');
      plane.onExec(UNHEALTHY);
      const updated = updatePods(plane, 'safe');
      await become('new,old,old');
      plane.onExec(HEALTHY);
      await sleep(WATCH_MS);
      deepStrictEqual(await tags(), ['new', 'old', 'old']);
      await setReady(0, true);
      // The budget may open between two attempts of the script, so either pod can be next.
      await become('new,new,old', 'new,old,new');
      const halfway = await tags();
      // A pod that has been updated fails meanwhile.
      await setReady(0, false);
      await setReady(halfway.lastIndexOf('new'), true);
      await sleep(WATCH_MS);
      deepStrictEqual(await tags(), halfway);
      await setReady(0, true);
      await become('new,new,new');
      await setReady(halfway.indexOf('old'), true);
      await updated;
    },

    'update-pods.sh restarts no ready pod while health fails': async (plane) => {
      const { tags, setReady, become } = await install(plane, 'sick', CHART);
      await setReady(0, true);
      await plane.run('helm', 'upgrade', 'sick', CHART, '--set', 'image.tag=new');
      plane.onExec('echo "Error from server (Forbidden): pods/exec" >&2; exit 1');
      await rejects(updatePods(plane, 'sick'), /Forbidden/);
      plane.onExec(UNHEALTHY);
      const updated = updatePods(plane, 'sick');
      await sleep(WATCH_MS);
      deepStrictEqual(await tags(), ['old', 'old', 'old']);
      // From then on the script must ask the pod that has the new version.
      plane.onExec(`[ "$2" = sick-0 ] && ${HEALTHY}`);
      await become('new,old,old');
      await setReady(0, true);
      await become('new,new,old', 'new,old,new');
      const halfway = await tags();
      plane.onExec(UNHEALTHY);
      // A round that has begun may still hold the earlier verdict.
      await sleep(WATCH_MS);
      await setReady(halfway.lastIndexOf('new'), true);
      await sleep(WATCH_MS);
      deepStrictEqual(await tags(), halfway);
      plane.onExec(HEALTHY);
      await become('new,new,new');
      await setReady(halfway.indexOf('old'), true);
      match(await updated, /health succeeds:\nerror: a voter is missing/);
    },

    'the command of the manual switches an installation from rolling updates': async (plane) => {
      const older = `${plane.folder}/older-chart`;
      cpSync(CHART, older, { recursive: true });
      const file = `${older}/templates/statefulset.yaml`;
      writeFileSync(
        file,
        readFileSync(file, 'utf8').replace(/ {2}updateStrategy:\n( {4}.*\n)+/, ''),
      );
      const { tags } = await install(plane, 'older', older);
      const patch = example('src/manual/operating/kubernetes.md', 'Updates', 2);
      await plane.run('sh', '-c', patch.replace('varve', 'older'));
      await plane.run('helm', 'upgrade', 'older', CHART, '--set', 'image.tag=new');
      const type = 'jsonpath={.spec.updateStrategy.type}';
      strictEqual(
        await plane.run('kubectl', 'get', 'statefulset', 'older', '-o', type),
        'OnDelete',
      );
      deepStrictEqual(await tags(), ['old', 'old', 'old']);
    },
  },
};

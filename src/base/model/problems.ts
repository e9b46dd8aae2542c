import { nameList } from './name-list.ts';

/** The most severe first. `varve cluster health` fails for all but warnings. */
export const severities = ['critical', 'error', 'warning'] as const;
type Severity = (typeof severities)[number];

/** The kinds that name nodes which work as usual. */
const kindsOfSoundNodes = {
  'repair-running': 'warning',
  'replicas-together': 'warning',
  'voters-together': 'warning',
  'voters-too-few': 'warning',
  'minimum-too-high': 'warning',
  'voter-list-outdated': 'warning',
  'broker-empty': 'warning',
  'files-set-aside': 'warning',
  'settings-differ': 'warning',
  'denial-ignored': 'warning',
  'access-mode-missing': 'error',
  'backup-expiring': 'warning',
  'peer-unreached': 'error',
  'replicas-not-checked': 'error',
  'repair-not-checked': 'warning',
  'not-checked': 'warning',
} as const;

const kindsOfFaults = {
  'no-controller': 'critical',
  'partition-offline': 'critical',
  'partition-waiting': 'critical',
  'partition-stopped': 'critical',
  'below-minimum': 'critical',
  'disk-full': 'critical',
  'disk-stalled': 'critical',
  'disk-failing': 'error',
  'handshake-failed': 'error',
  'replica-stopped': 'error',
  'under-replicated': 'error',
  'no-voter-to-spare': 'error',
  'broker-down': 'warning',
  'broker-silent': 'error',
  'broker-degraded': 'warning',
  'broker-starved': 'warning',
  'clock-wrong': 'warning',
  'memory-low': 'warning',
  'disk-slow': 'warning',
  'replica-damaged': 'warning',
  'deleted-topic-waiting': 'warning',
  'few-copies': 'warning',
  'repair-needed': 'warning',
  'voter-missing': 'warning',
  'restore-unfinished': 'warning',
  'standby-behind': 'warning',
  'history-replaced': 'warning',
  'upgrade-unfinished': 'warning',
  'tiered-storage': 'warning',
  'queue-paused': 'warning',
  'queue-held-up': 'warning',
  'queue-holds-retention': 'warning',
  'transaction-overdue': 'warning',
} as const;

/** Every kind of problem that a check of health can find. The manual has a row for each. */
export const problemKinds: typeof kindsOfFaults & typeof kindsOfSoundNodes = {
  ...kindsOfFaults,
  ...kindsOfSoundNodes,
};
export type ProblemKind = keyof typeof problemKinds;

const actionTexts = {
  start: (nodes: string) => `start ${nodes}`,
  'mend-tls': (nodes: string) => `mend the TLS handshakes of ${nodes}`,
  mount: (nodes: string) => `restart ${nodes} with the data directory that the cluster knows`,
  refill: (nodes: string) => `wait while the controller refills ${nodes}`,
};

/**
 * What brings nodes back. It stays data until the verdict, because whoever misses a node may not
 * know that it runs, and what keeps it out.
 */
export interface Action {
  readonly kind: keyof typeof actionTexts;
  readonly nodeIds: readonly number[];
  /** What to do if the nodes cannot return. */
  readonly otherwise?: string | undefined;
}

export const start = (nodeIds: readonly number[], otherwise?: string): Action => ({
  kind: 'start',
  nodeIds,
  otherwise,
});

export interface Advice<Step = string | Action> {
  readonly cause: string;
  readonly nextStep: Step;
}

interface Subjects {
  readonly nodeIds: readonly number[];
  readonly partitions: readonly string[];
}

export interface Problem extends Advice<string>, Subjects {
  /** A newer node may report a kind that this program does not know. */
  readonly kind: string;
  readonly severity: Severity;
  /** The data from which `nextStep` was made. Only brokers' reports have it. */
  readonly action?: Action | undefined;
}

const LISTED_PARTITIONS_MAX = 100;

export const problem = (
  kind: ProblemKind,
  { cause, nextStep, nodeIds = [], partitions = [] }: Advice & Partial<Subjects>,
): Problem => ({
  kind,
  severity: problemKinds[kind],
  cause,
  nextStep: stepText(nextStep),
  ...(typeof nextStep !== 'string' && { action: nextStep }),
  nodeIds,
  partitions: partitions.slice(0, LISTED_PARTITIONS_MAX),
});

export function stepText(step: string | Action): string {
  if (typeof step === 'string') return step;
  const text = actionTexts[step.kind](nodesText(step.nodeIds));
  return step.otherwise ? `${text}; ${step.otherwise}` : text;
}

/** The nodes that may not catch up by themselves. */
export const sickIdsOf = ({ kind, nodeIds }: Problem): readonly number[] =>
  kind in kindsOfSoundNodes ? [] : nodeIds;

export const isWarning = ({ severity }: Problem): boolean => severity === 'warning';

export const adviceText = ({ cause, nextStep }: Advice): string =>
  `${cause}; ${stepText(nextStep)}`;

/** `node 2`, `nodes 2, 3` */
export const nodesText = (ids: readonly number[]): string =>
  `${ids.length === 1 ? 'node' : 'nodes'} ${nameList(ids.map(String))}`;

/** The arguments of a `varve partition` command: real ones if there is only one partition. */
export const partitionArguments = (names: readonly string[]): string =>
  names.length === 1 ? names[0]!.replace(/-(\d+)$/, ' $1') : 'TOPIC PARTITION';

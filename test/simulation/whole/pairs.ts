import { CUSTOMERS, type Entry, LIMITS, type Model, PRICES } from './model.ts';

/** Whether a feature has state that stems from an entry. */
const FEATURES = {
  store: ({ topic }) => topic.name === CUSTOMERS,
  snapshots: ({ isInSnapshot, state }) => isInSnapshot === true && state === 'stored',
  table: ({ topic }) => topic.name === PRICES,
  lookup: ({ topic }) => topic.name === LIMITS,
  queue: (entry, { queues }) => queues.some(({ delivered }) => delivered.has(entry)),
  'dead letters': (entry, { queues }) => queues.some(({ deadLetters }) => deadLetters.has(entry)),
  'redriven jobs': (entry, { queues }) => queues.some(({ redriven }) => redriven.has(entry)),
  schedules: ({ state }) => state === 'scheduled',
  pipeline: (entry, { pipeline }) => pipeline.finished.has(entry),
  group: (entry, { group }) => group.finished.has(entry),
} satisfies Record<string, (entry: Entry, model: Model) => boolean>;

export type Feature = keyof typeof FEATURES;

const ALL = Object.keys(FEATURES) as Feature[];
const JOBS = ['queue', 'dead letters', 'redriven jobs'] as const;
const READERS = [...JOBS, 'pipeline', 'group'] as const;

/** The features that each event can touch. */
const EVENTS = {
  delete: ALL,
  undelete: ALL,
  recreate: ALL,
  purge: ALL,
  restore: ALL,
  'undelete after a restore': ALL,
  'weeks pass': ALL,
  'full disk': ALL,
  erase: ['store', 'snapshots', ...READERS],
  compaction: ['store', 'table', 'lookup', 'queue', 'pipeline', 'group'],
  retention: READERS,
  'more partitions': [...READERS, 'schedules'],
  revoke: READERS,
  redrive: ['store', 'queue', 'dead letters'],
  'reset of a queue': JOBS,
  'reset of a group': ['group'],
  'too many schedules': ['schedules'],
  'too many deleted topics': ALL,
} satisfies Record<string, readonly Feature[]>;

export type Event = keyof typeof EVENTS;

const pairOf = (event: string, feature: Feature): string => `${event} × ${feature}`;

export const ALL_PAIRS: readonly string[] = Object.entries(EVENTS).flatMap(([event, features]) =>
  features.map((feature) => pairOf(event, feature)),
);

/** The pairs that an event reaches when it touches these entries. */
export const pairsOf = (model: Model, event: Event, entries: readonly Entry[]): string[] =>
  EVENTS[event]
    .filter((feature) => entries.some((entry) => !entry.isGone && FEATURES[feature](entry, model)))
    .map((feature) => pairOf(event, feature));

import { FAULT_KINDS } from './cluster-plan.ts';
import { HEALTH_COUNTS } from './health-checks.ts';
import type { ClusterResult } from './run-cluster-seed.ts';
import { SICK_KINDS } from './sick-nodes.ts';
import { ADDRESS_KINDS } from './stale-names.ts';

/** After so many seeds all that is needed has to have occurred. */
export const SEEDS_FOR_TOTALS = 100;

export const ALL_FAULTS: readonly string[] = FAULT_KINDS.map((kind) => `fault ${kind}`);

const NEEDED: readonly string[] = [
  ...ALL_FAULTS,
  ...SICK_KINDS.map((kind) => `fault ${kind}`),
  ...ADDRESS_KINDS.map((kind) => `fault ${kind}`),
  'fault wrong clock',
  'a broker is degraded',
  'a broker is no longer degraded',
  ...HEALTH_COUNTS,
  'disks replaced',
  'an empty data directory replaces that of a broker',
  'copies refused',
  'copies that served apart',
  'unclean elections',
  'an unchecked replica lets a newer one lead',
  'topics undeleted',
  'topics undeleted under another name',
  'names of deleted topics taken',
  'topics purged',
  'commits checked after an undelete',
  'compacted a log',
  'a replica is removed',
  'commits of the group',
  'partitions given to members',
  'a replica cuts off records that were never safe',
  'a replica begins anew: its records do not go with those of its leader',
];

/** What occurred in many seeds. */
export class ClusterTotals {
  readonly counts = new Map<string, number>();
  seeds = 0;
  acknowledged = 0;
  operations = 0;
  faults = 0;
  virtualMs = 0;
  readonly #needed: readonly string[];

  /** @param needed what must occur, or green seeds say little */
  constructor(needed: readonly string[] = NEEDED) {
    this.#needed = needed;
  }

  add({ counts, acknowledged, operations, faults, virtualMs }: ClusterResult): void {
    this.seeds++;
    this.acknowledged += acknowledged;
    this.operations += operations;
    this.faults += faults;
    this.virtualMs += virtualMs;
    for (const [name, count] of counts) this.counts.set(name, this.#of(name) + count);
  }

  /** What is needed and did not occur. */
  get missing(): string[] {
    return this.#needed.filter((name) => this.#of(name) === 0);
  }

  /** One line each. */
  describe(): string[] {
    const mean = (count: number): string => (count / this.seeds).toFixed(1);
    return [
      ...[...this.counts].sort().map(([name, count]) => `${name}: ${count}`),
      `a seed has ${mean(this.faults)} faults, ${mean(this.operations)} operations, ${mean(this.acknowledged)} acknowledged records, ${mean(this.virtualMs / 1000)} s of virtual time`,
    ];
  }

  #of(name: string): number {
    return this.counts.get(name) ?? 0;
  }
}

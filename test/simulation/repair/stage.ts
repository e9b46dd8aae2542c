import { emptyImage, type MetadataImage } from '../../../src/core/metadata/image.ts';
import type { Violation } from '../checkers/all.ts';
import type { ClusterWorld } from '../cluster/cluster-world.ts';
import type { RepairPlan, Site } from './repair-plan.ts';
import { Spread } from './spread.ts';

/** What the parts of a seed share. */
export class Stage {
  readonly world: ClusterWorld;
  readonly plan: RepairPlan;
  /** The world reads it at each start, so new nodes are added here. */
  readonly sites: Record<number, Site>;
  readonly spread: Spread;
  readonly counts = new Map<string, number>();
  readonly violations: Violation[] = [];
  /** The newest committed metadata that any node has had. */
  image: MetadataImage = emptyImage;
  voters: readonly number[] = [];
  /** Whether a command is under way. Changes are the controller's own otherwise. */
  isOperated = false;

  constructor(world: ClusterWorld, plan: RepairPlan, sites: Record<number, Site>) {
    this.world = world;
    this.plan = plan;
    this.sites = sites;
    this.spread = new Spread(sites);
  }

  count(name: string, detail = ''): void {
    this.counts.set(name, (this.counts.get(name) ?? 0) + 1);
    this.world.note(() => `${name.toUpperCase()} ${detail}`);
  }

  violate(checker: string, problem: string): void {
    this.world.note(() => `VIOLATION ${checker}: ${problem}`);
    this.violations.push({ checker, problem });
  }

  serves(id: number): boolean {
    return this.world.cluster.nodes.get(id)?.server !== undefined;
  }
}

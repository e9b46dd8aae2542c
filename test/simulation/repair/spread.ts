import type { Site } from './repair-plan.ts';

/** Without a rack, the machine is the rack. */
export const zoneOf = ({ rack, machine }: Site): string => rack || machine;

/** Judges placements by the plan's sites, and shares no code with the product. */
export class Spread {
  readonly #sites: Readonly<Record<number, Site>>;

  constructor(sites: Readonly<Record<number, Site>>) {
    this.#sites = sites;
  }

  /** The pairs that share a zone, and then those that share a machine. Lower is better. */
  cost(ids: readonly number[]): number {
    const sites = ids.map((id) => this.#sites[id]!);
    let cost = 0;
    for (const [at, one] of sites.entries())
      for (const other of sites.slice(0, at))
        if (zoneOf(one) === zoneOf(other)) cost += one.machine === other.machine ? 101 : 100;
    return cost;
  }

  /** The most that the cost falls if a candidate takes the place of `from`. */
  gain(ids: readonly number[], from: number, candidates: readonly number[]): number {
    const costs = candidates
      .filter((to) => !ids.includes(to))
      .map((to) => this.cost(ids.map((id) => (id === from ? to : id))));
    return this.cost(ids) - Math.min(...costs);
  }
}

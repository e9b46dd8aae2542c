import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ClusterProcesses } from '../../support/cluster-processes.ts';
import { metricsOf } from '../../support/processes.ts';
import { deployPath, promtool } from './tools.ts';

/**
 * Real scrapes of a cluster, which promtool evaluates with the unchanged alert rules. Each scrape
 * counts as a minute, so a test need not wait as long as an alert does.
 */
export class Recording {
  readonly #cluster: ClusterProcesses;
  readonly #file: string;
  /** The values of each series by minute, with holes where it was missing. */
  readonly #series = new Map<string, number[]>();
  /** The clock of promtool starts at 0. A fixed shift keeps a constant time constant. */
  readonly #beganSeconds = Date.now() / 1000;
  #minutes = 0;

  constructor(cluster: ClusterProcesses, folder: string) {
    this.#cluster = cluster;
    this.#file = `${folder}/recording.json`;
  }

  /** Scrapes all nodes so many times, and calls `each` before each time. */
  async record(minutes: number, each?: (minute: number) => unknown): Promise<void> {
    for (let left = minutes; left > 0; left--) {
      // After a scrape, Node needs two of its samples to measure the event loop again.
      await sleep(30);
      await each?.(this.#minutes);
      await Promise.all([...this.#cluster.nodes.keys()].map((id) => this.#scrape(id)));
      this.#minutes++;
    }
  }

  /** The names of the alerts that have fired so far. */
  async fired(): Promise<string[]> {
    const expr = 'count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[1d]))';
    try {
      await this.#test([{ expr, exp_samples: [] }]);
      return [];
    } catch (error) {
      // promtool prints a result only if it is not the expected one.
      const names = (error as Error).message.match(/(?<=alertname=")\w+/g);
      if (names === null) throw error;
      return names;
    }
  }

  /** Rejects unless each query has a result. */
  async answers(queries: readonly string[]): Promise<void> {
    await this.#test(queries.map((query) => ({ expr: `absent(${query})`, exp_samples: [] })));
  }

  async #scrape(id: number): Promise<void> {
    const text = await metricsOf(this.#cluster.node(id)).then(
      (metrics) => `up 1\n${metrics}`,
      () => 'up 0',
    );
    for (const [, name, labels = '', value] of text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)) {
      const series = `${name}{job="varve",varve_cluster="main",instance="${id}",${labels}}`;
      const values = this.#series.get(series) ?? [];
      const isTime =
        name!.endsWith('_expiry_seconds') ||
        (name!.endsWith('_timestamp_seconds') && value !== '0');
      const shift = isTime ? this.#beganSeconds : 0;
      values[this.#minutes] = Number(value) - shift;
      this.#series.set(series, values);
    }
  }

  async #test(expectations: readonly object[]): Promise<void> {
    const length = this.#minutes;
    const test = {
      interval: '1m',
      input_series: [...this.#series].map(([series, values]) => ({
        series,
        values: Array.from({ length }, (_, minute) => values[minute] ?? 'stale').join(' '),
      })),
      promql_expr_test: expectations.map((each) => ({ ...each, eval_time: `${length - 1}m` })),
    };
    const rules = [deployPath('prometheus/alerts.yaml')];
    writeFileSync(this.#file, JSON.stringify({ rule_files: rules, tests: [test] }));
    await promtool('test', 'rules', this.#file);
  }
}

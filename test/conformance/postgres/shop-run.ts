import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../../support/cluster-processes.ts';
import { type Instance, ServiceRun } from './service-run.ts';

/** The example shop, and the faults of its ledger. */
export class ShopRun extends ServiceRun {
  /** Each names a fault, and returns when it is over. */
  readonly faults: Readonly<Record<string, () => Promise<unknown>>> = {
    'kill within a transaction': async () => {
      const victim = await this.#withinTransaction('SIGKILL');
      await this.restart(victim);
    },
    'freeze within a transaction': async () => this.#thaw(await this.#withinTransaction('SIGSTOP')),
    'freeze between transactions': async () => this.#thaw(await this.#betweenTransactions()),
    'kill a broker': () => this.withoutBroker(() => sleep(2_000)),
    'kill a broker and the active instance': () =>
      this.withoutBroker(async () => {
        const victim = await this.#active();
        this.hit(victim, 'SIGKILL');
        await this.#takenOver(victim);
        return victim;
      }).then((victim) => this.restart(victim)),
    'stop the active instance': async () => this.replace([await this.#active()]),
  };

  async #thaw(victim: Instance): Promise<void> {
    await this.#takenOver(victim);
    this.thaw(victim);
  }

  async #lastCommit(): Promise<{ id: string; instance: string }> {
    return (await this.pool.query('SELECT * FROM commits ORDER BY id DESC LIMIT 1')).rows[0];
  }

  /** The instance that makes the next commit. */
  async #active(): Promise<Instance> {
    const { id } = await this.#lastCommit();
    await until('the ledger goes on', async () => (await this.#lastCommit()).id !== id);
    const { instance } = await this.#lastCommit();
    return this.instances.find(({ name }) => name === instance)!;
  }

  #takenOver({ name }: Instance): Promise<void> {
    return until('a standby takes over', async () => (await this.#lastCommit()).instance !== name);
  }

  /** Freezes the active instance without a lock. Records wait in its sockets when it wakes. */
  async #betweenTransactions(): Promise<Instance> {
    const victim = await this.#active();
    const busy = "SELECT FROM pg_stat_activity WHERE application_name = $1 AND state <> 'idle'";
    await until('the instance is frozen outside a transaction', async () => {
      this.hit(victim, 'SIGSTOP');
      await sleep(20);
      if ((await this.pool.query(busy, [victim.name])).rowCount === 0) return true;
      victim.program.signal('SIGCONT');
      return false;
    });
    return victim;
  }

  /** Hits the active instance after its compare-and-set, while it has the checkpoint's lock. */
  #withinTransaction(signal: NodeJS.Signals): Promise<Instance> {
    const waiting = "wait_event_type = 'Lock' AND query LIKE '%INSERT INTO ledger%'";
    return this.hitWhileWaiting('LOCK ledger IN SHARE MODE', waiting, signal);
  }
}

import { jobMethods } from '../../../src/base/rpc/api/services.ts';
import type { Method } from '../../../src/base/rpc/method.ts';
import type { ServerHandlers } from '../../../src/base/rpc/transport.ts';
import type { BrokerWatch } from './broker-watch.ts';
import { hasRedrivenMark, headersOf, type Steering, TOPIC, textOf } from './queue-history.ts';

/**
 * Writes into the history how a broker lists, retries and drops jobs. A caller knows neither who
 * has answered, nor what its lost attempts have done.
 */
export function tapSteering(
  host: string,
  service: ServerHandlers,
  watch: BrokerWatch,
): ServerHandlers['unary'] {
  const { history, world } = watch;
  const unary = new Map(service.unary);
  function tap<Request, Response>(
    method: Method<Request, Response>,
    onRequest: (request: Request) => ((response: Response) => void) | undefined,
  ): void {
    const handle = unary.get(method.path);
    if (handle === undefined) return;
    unary.set(method.path, async (bytes, context) => {
      const onResponse = onRequest(method.request.decode(bytes));
      const response = await handle(bytes, context);
      onResponse?.(method.response.decode(response));
      return response;
    });
  }
  for (const call of ['dropJobs', 'retryJobs'] as const) {
    tap(jobMethods[call] as typeof jobMethods.retryJobs, ({ place, offsets, all = false }) => {
      if (place!.topic !== TOPIC) return undefined;
      const { partition } = place!;
      const steering: Steering = { host, partition, offsets, all, askedStep: history.step() };
      history[call].push(steering);
      world.note(() => `${call} at ${host}: ${partition}/${all ? 'all' : offsets}`);
      return ({ count, skipped }) => {
        steering.offsets = offsets.filter((at) => !skipped.some(({ offset }) => offset === at));
        steering.confirmedStep = history.step();
        history.count(`jobs of ${call}`, count);
        world.note(() => `${call} at ${host} is confirmed: ${partition}/${steering.offsets}`);
      };
    });
  }
  tap(jobMethods.listJobs, () => {
    const askedStep = history.step();
    return ({ jobs }) => {
      for (const job of jobs)
        history.listed.push({
          ...job,
          key: textOf(job.key),
          value: textOf(job.value)!,
          headers: headersOf(job.headers),
          isRedriven: hasRedrivenMark(job.headers),
          host,
          askedStep,
        });
    };
  });
  return unary;
}

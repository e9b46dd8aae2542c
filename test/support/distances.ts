import { vi } from 'vitest';
import { Wires } from '../simulation/wires.ts';

/** Makes all answers between nodes late, in their order, and also those to clients if asked. */
export function withDistances(distancesMs: ReadonlyMap<string, number>, hasFarClients = false) {
  const { endOf } = Wires.prototype;
  return vi.spyOn(Wires.prototype, 'endOf').mockImplementation(function (from, life, timers) {
    const end = endOf.call(this, from, life, timers);
    function connect(to, options) {
      const channel = end.connect(to, options);
      const due = [];
      function later(deliver): void {
        const ms = Math.max(distancesMs.get(from) ?? 0, distancesMs.get(to.split(':')[0]) ?? 0);
        due.push(deliver);
        timers.after(ms, () => due.shift()());
      }
      const late = (events, name) => [name, (it) => later(() => events[name](it))];
      const names = ['onMessage', 'onDrain', 'onEnd', 'onClose'];
      return {
        unary: (...call) => channel.unary(...call).finally(() => new Promise(later)),
        stream: (path, events, routing) =>
          channel.stream(path, Object.fromEntries(names.map((it) => late(events, it))), routing),
        close: () => channel.close(),
      };
    }
    return from === 'clients' && !hasFarClients ? end : { ...end, connect };
  });
}

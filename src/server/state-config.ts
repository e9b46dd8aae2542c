import { type GivenSettings, parseSettings } from '../base/config/parse-settings.ts';
import { type SettingGroup, setting } from '../base/config/setting.ts';
import type { Timers } from '../base/env/ports.ts';
import { StateBudget, type StateLimits } from '../base/model/state-budget.ts';

/** A full node looks through its holders at most this often. */
const EVICTION_DELAY_MS = 20;

export const stateSettings: SettingGroup<StateLimits> = {
  heapBytes: setting.bytes({
    key: 'state.heap.bytes',
    default: 2 * 1024 ** 3,
    min: 1024,
    doc: 'Heap for the state that grows with use, such as unfinished jobs and producer ids. Near it, the largest queues begin no new jobs. Unless it is set, a node derives it from its heap limit and its memory.',
  }),
  offHeapBytes: setting.bytes({
    key: 'state.off.heap.bytes',
    default: 1024 ** 3,
    min: 1024,
    doc: 'Memory outside the heap for such state: indexes, and records that queues have read ahead. Above it, the node drops what it can read again. Unless it is set, a node takes an eighth of its memory.',
  }),
  tlsBytes: setting.bytes({
    key: 'state.tls.bytes',
    default: 1024 ** 3,
    min: 1024 ** 2,
    doc: 'Memory for the TLS connections of clients. Above it, the node closes the least recently used of those whose buffers have grown, and at last refuses new ones. Unless it is set, a node takes 30% of its memory.',
  }),
};

export const stateBudgetOf = (settings: GivenSettings, timers: Timers): StateBudget =>
  new StateBudget(parseSettings(stateSettings, settings), (evict) =>
    timers.after(EVICTION_DELAY_MS, evict).unref(),
  );

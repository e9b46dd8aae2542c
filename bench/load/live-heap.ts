/** With its list and its place in the table, a row takes 112 bytes. */
const ROWS = 150e6 / 112;
const live: object[] = [];

/**
 * Keeps 150 MB of small objects alive, as an application does. A full collection has to visit them
 * all, while that of an empty heap costs next to nothing. A second call adds no more.
 */
export function keepLiveHeap(): void {
  for (let id = live.length; id < ROWS; id++) live.push({ id, tags: [id, id + 1] });
}

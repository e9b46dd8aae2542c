/** The first offset of a leader epoch in a log. */
export interface EpochStart {
  readonly epoch: number;
  readonly startOffset: number;
}

/** Two logs that share none of this many epochs are taken to part before the oldest. */
const KEPT_EPOCHS = 16;

/**
 * The newest epochs of a log's records before `nextOffset`. The stored state keeps them, to
 * recognise its log.
 */
export const historyOf = (log: readonly EpochStart[], nextOffset: number): EpochStart[] =>
  // Retention may have deleted all those records. The first epoch then stands for them.
  log.filter(({ startOffset }, at) => startOffset < nextOffset || at === 0).slice(-KEPT_EPOCHS);

/**
 * The offset up to which a log has the records of a history. After an unclean election it has
 * others from there on.
 */
export function sharedEnd(
  history: readonly EpochStart[],
  log: readonly EpochStart[],
  logEndOffset: number,
): number {
  const endOf = (epoch: number): number =>
    log.find((each) => each.epoch > epoch)?.startOffset ?? logEndOffset;
  // Retention has deleted the epochs before the log's first one, and they count as shared.
  const isShared = ({ epoch }: EpochStart): boolean =>
    log.some((each) => each.epoch === epoch) || epoch < (log[0]?.epoch ?? 0);
  const at = history.findLastIndex(isShared);
  const historyEnd = history[at + 1]?.startOffset ?? logEndOffset;
  const last = history[Math.max(at, 0)];
  return last === undefined ? logEndOffset : Math.min(historyEnd, endOf(last.epoch));
}

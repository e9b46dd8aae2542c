import { ApiError, Errors } from '../../../base/model/errors.ts';
import type { KeyAppend, KeyRead } from '../../../base/rpc/generated/varve/v1/key.ts';
import { onTopic } from '../../../core/broker/use-cases/rights.ts';
import type { FeatureContext, FeatureUseCases } from '../../feature-services.ts';
import type { AppendLink } from '../broker/append-link.ts';
import { type AppendResult, appendToKeys } from '../broker/append-to-keys.ts';
import { ErasedKeys, erasureOfRecords } from '../broker/erasure.ts';
import type { KeyWait } from '../broker/key-waits.ts';
import { type ReadResult, readKey } from '../broker/read-key.ts';
import { Erasing } from './erasing.ts';

/** The use cases of topics with a key index. `key.proto` documents their fields. */
export interface KeyUseCases {
  appendToKeys(append: KeyAppend, link?: AppendLink): Promise<AppendResult>;
  readKey(read: KeyRead): Promise<ReadResult>;
  waitForKey(read: KeyRead): KeyWait;
}

const outcomeOf = ({ conflicts }: AppendResult) =>
  conflicts.length > 0 ? Errors.VERSION_CONFLICT : Errors.NONE;

async function eraseKeys(
  context: FeatureContext,
  append: KeyAppend,
  link?: AppendLink,
): Promise<AppendResult> {
  const guard = new Erasing(context).guardOf(append, ErasedKeys.ofRecords(append.records));
  const result = await appendToKeys(context, append, guard, link);
  return result.conflicts.length > 0 ? result : { ...result, erasedJobs: { queues: guard.report } };
}

export const keyUseCases: FeatureUseCases<KeyUseCases> = {
  appendToKeys: {
    // A conflict tells the version of a key.
    needs: ({ topic, conditions }) => [
      onTopic('Write', topic),
      ...(conditions.length > 0 ? [onTopic('Read', topic)] : []),
    ],
    async run(context, append, link) {
      const erasure = erasureOfRecords(append.records);
      // In a table or an ordinary topic such a record is a plain tombstone.
      const kind =
        erasure && context.replicas.partition(append.topic, append.partition)?.log.config.keyIndex;
      const erases = erasure !== undefined && kind !== 'table' && kind !== 'lookup';
      if (append.ifFinished && !erases)
        throw new ApiError(
          Errors.INVALID_REQUEST,
          'if_finished needs an append with an erase marker',
        );
      const result = await (erases
        ? new Erasing(context).run(
            append,
            erasure,
            () => eraseKeys(context, append, link),
            outcomeOf,
          )
        : appendToKeys(context, append, undefined, link));
      context.meters.keyAppended(result);
      return result;
    },
  },
  readKey: { needs: ({ topic }) => [onTopic('Read', topic)], run: readKey },
  waitForKey: {
    isSync: true,
    needs: ({ topic }) => [onTopic('Read', topic)],
    run: ({ keyWaits }, read) => keyWaits.begin(read),
  },
};

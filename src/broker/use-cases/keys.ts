import type { KeyAppend, KeyRead } from '../../rpc/generated/varve/v1/key.ts';
import { type AppendResult, appendToKeys } from '../keys/append-to-keys.ts';
import type { KeyWait } from '../keys/key-waits.ts';
import { type ReadResult, readKey } from '../keys/read-key.ts';
import { onTopic } from './rights.ts';
import type { UseCaseTable } from './use-case.ts';

/** The use cases of topics with a key index. `key.proto` documents their fields. */
export interface KeyUseCases {
  appendToKeys(append: KeyAppend): Promise<AppendResult>;
  readKey(read: KeyRead): Promise<ReadResult>;
  waitForKey(read: KeyRead): KeyWait;
}

export const keyUseCases: UseCaseTable<KeyUseCases> = {
  appendToKeys: {
    // A conflict tells the version of a key.
    needs: ({ topic, conditions }) => [
      onTopic('Write', topic),
      ...(conditions.length > 0 ? [onTopic('Read', topic)] : []),
    ],
    async run(context, append) {
      const result = await appendToKeys(context, append);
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

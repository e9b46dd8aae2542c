import { REPLACE_OR_RESTORE } from '../../../base/model/damage-advice.ts';

/**
 * The disk has lost or changed metadata that was durable. The node must not go on: a vote or a
 * committed change may be missing.
 */
export class DamagedMetadataError extends Error {
  override readonly name = 'DamagedMetadataError';

  /** @param what is wrong, such as `entry 17 is missing` */
  constructor(dataDirectory: string, what: string, options?: ErrorOptions) {
    super(
      `the metadata in ${dataDirectory} is damaged: ${what}; nothing was changed. ${REPLACE_OR_RESTORE}`,
      options,
    );
  }
}

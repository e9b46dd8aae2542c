import { schemaIdOf } from '../../base/model/schema-id.ts';
import type { ConsumerRecord } from '../../client/api/records.ts';

/** Binary data of another kind may seem to have a new id in each record. */
const MAX_NOTICES = 20;

/** Names each schema id once, beside the output, which must stay valid input for `produce`. */
export function schemaNotices(errors: {
  tell(text: string): void;
}): (record: ConsumerRecord) => void {
  const seen = new Set<number>();
  const check = (what: string, bytes: Uint8Array | null, record: ConsumerRecord): void => {
    const id = schemaIdOf(bytes);
    if (id === undefined || seen.has(id) || seen.size === MAX_NOTICES) return;
    seen.add(id);
    errors.tell(
      `the ${what} at offset ${record.offset} of ${record.topic}-${record.partition} seems to have schema id ${id} of a schema registry; it is printed undecoded\n`,
    );
  };
  return (record) => {
    check('key', record.key, record);
    check('value', record.value, record);
  };
}

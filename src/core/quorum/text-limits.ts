// The most bytes of the texts that nodes send each other. `npm run generate` writes them into the
// decoders, so run it after a change. This file imports nothing, as the generator loads it.

export const MAX_CLUSTER_ID_BYTES = 255;
/** A vote with it fits into a sector of the file `hard-state`. */
export const MAX_DIRECTORY_ID_BYTES = 255;
export const MAX_PROCESS_ID_BYTES = 255;
/** Of `host:port`. */
export const MAX_ADDRESS_BYTES = 300;
/** Of the key of a setting, and of its value. */
export const MAX_SETTING_BYTES = 1_000;
/** Of the explanation of a refusal. */
export const MAX_DETAIL_BYTES = 2_000;

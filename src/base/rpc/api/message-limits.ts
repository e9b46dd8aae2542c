// Limits of single fields. `npm run generate` writes them into the decoders, so run it after a
// change. This file imports nothing, as the generator loads it.

/** Most entries of one repeated field. `requestHeapBytes` limits the memory for all of them. */
export const MAX_ENTRIES = 10_000;
/** Most headers of one record. */
export const MAX_HEADERS = 10_000;
/** The most jobs that one stream claims. */
export const MAX_CLAIMS = 50_000;
/** Most bytes of the topic and the id of a `Send`. */
export const MAX_NAME_BYTES = 1024;
/** The cursor of a topic with 100,000 partitions fits. */
export const MAX_CURSOR_BYTES: number = 1024 * 1024;
/** Most bytes of each text in a frame of `multiplex/`. */
export const MAX_FRAME_TEXT_BYTES: number = 1024 * 1024;

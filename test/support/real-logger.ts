import type { Logger } from '../../src/base/telemetry/logger.ts';
import { pinoLogger } from '../../src/base/telemetry/pino-logger.ts';

/**
 * The logger of a node at its most talkative, writing to nowhere: what is logged goes through all
 * of it.
 */
export const realLogger: Logger = pinoLogger({ level: 'debug', destination: { write() {} } });

import { Errors } from '../base/model/errors.ts';

/** How the command `varve` ends; part of its interface, shown by `varve --help`. */
export const ExitCode = {
  ok: 0,
  failure: 1,
  usage: 2,
  notFound: 3,
  refused: 4,
  timeout: 5,
  conflict: 6,
  /** Only `varve apply --dry-run`. */
  drift: 7,
  /** `EX_CONFIG` of sysexits: only `varve start`. */
  badConfig: 78,
} as const;

/**
 * Meanings of the exit codes, for the help. A signal that ends a command gives 128 and its number.
 */
export const exitCodeHelp: readonly (readonly [code: string, meaning: string])[] = [
  ['0', 'done; for start: stopped by a signal'],
  ['1', 'failed'],
  ['2', 'wrong usage'],
  ['3', 'no such topic, key, group, queue, transactional id, user or node'],
  ['4', 'the broker refuses it; also a version conflict'],
  ['5', 'not done in time'],
  ['6', 'exists already'],
  ['7', 'apply --dry-run: the cluster differs from the file'],
  ['78', 'start: a setting is wrong'],
  ['130, 143', 'ended by SIGINT, SIGTERM'],
];

/** A failure with a one-line message for people and an exit code for scripts. */
export class CommandError extends Error {
  override readonly name = 'CommandError';
  readonly exitCode: number;

  constructor(exitCode: number, message: string, options?: ErrorOptions) {
    super(message, options);
    this.exitCode = exitCode;
  }
}

/** The abort reason when a signal ends a command. */
export class Interrupted extends Error {
  override readonly name = 'Interrupted';
  readonly signalName: InterruptSignal;

  constructor(signalName: InterruptSignal) {
    super(`ended by ${signalName}`);
    this.signalName = signalName;
  }

  /** The code that a shell reports for a process that the signal ended. */
  get exitCode(): number {
    return 128 + interruptSignals[this.signalName];
  }
}

/** The signals that end a command, with their numbers. */
export const interruptSignals = { SIGINT: 2, SIGTERM: 15 } as const;
export type InterruptSignal = keyof typeof interruptSignals;

/** Codes that the client gives errors of its own; the others are errors of the error table. */
const clientExitCodes: ReadonlyMap<string, number> = new Map([
  ['INVALID_ARGUMENT', ExitCode.usage],
  ['BUFFER_FULL', ExitCode.timeout],
  ['DELIVERY_TIMEOUT', ExitCode.timeout],
  ['OUTCOME_UNKNOWN', ExitCode.timeout],
]);

export function exitCodeOf(error: unknown): number {
  if (error instanceof CommandError || error instanceof Interrupted) return error.exitCode;
  // Recognised by its code, so that the client library need not be loaded.
  const code = error instanceof Error && 'code' in error ? error.code : undefined;
  if (typeof code !== 'string') return ExitCode.failure;
  return clientExitCodes.get(code) ?? exitCodeOfError(code);
}

function exitCodeOfError(name: string): number {
  const error = Object.hasOwn(Errors, name) ? Errors[name as keyof typeof Errors] : undefined;
  switch (error?.grpc) {
    case 'NOT_FOUND':
      return ExitCode.notFound;
    case 'DEADLINE_EXCEEDED':
      return ExitCode.timeout;
    case 'ALREADY_EXISTS':
      return ExitCode.conflict;
    case 'INVALID_ARGUMENT':
    case 'FAILED_PRECONDITION':
    case 'OUT_OF_RANGE':
    case 'PERMISSION_DENIED':
    case 'UNAUTHENTICATED':
      // A retriable error is not a refusal.
      return error.retriable ? ExitCode.failure : ExitCode.refused;
    default:
      return ExitCode.failure;
  }
}

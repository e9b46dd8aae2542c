// An error of the client says which call has failed, and where. Commands and the console show less,
// so the error keeps the parts from which its message was made.

export interface ErrorParts {
  /** What the broker has said, or what has kept the call from reaching it. */
  readonly detail: string;
  /** The message without the name of the call, if it has one. */
  readonly plain?: string;
}

/** The same in every copy of the package that an application has loaded. */
const PARTS = Symbol.for('varve.errorParts');

export const withParts = <T extends Error>(error: T, parts: ErrorParts | undefined): T =>
  Object.defineProperty(error, PARTS, { value: parts });

export const partsOf = (error: unknown): ErrorParts | undefined => Object(error)[PARTS];

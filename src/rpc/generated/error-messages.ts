// Generated from proto/varve/v1/error.proto, which documents it.
// Do not edit: run `npm run generate`.

export interface ErrorMessage {
  readonly code: number;
  readonly name: string;
  readonly retriable: boolean;
  readonly message: string;
}

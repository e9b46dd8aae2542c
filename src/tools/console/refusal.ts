/** Whether an error of the client says that a right is missing. */
export const isDenial = ({ code }: { readonly code: string }): boolean =>
  code.endsWith('_AUTHORIZATION_FAILED');

/**
 * A request that the console does not carry out, with its HTTP status. The page shows the message.
 */
export class Refusal extends Error {
  override readonly name = 'Refusal';
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }
}

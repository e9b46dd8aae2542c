type ConnectModule = typeof import('../client/connect.ts');

let loading: Promise<ConnectModule> | undefined;

/** The client is a fifth of all code, and a test with a Kafka client may never need it. */
export const loadClient = (): Promise<ConnectModule> =>
  (loading ??= import('../client/connect.ts'));

import type { Readable } from 'node:stream';
import type { Http } from '../base/env/http-request.ts';
import type { Env } from '../base/env/ports.ts';
import type { Client, ConnectOptions } from '../client/main.ts';
import type { RunningServer, StartServerOptions } from '../server/main.ts';
import type { Output } from './output/output.ts';

/** A command's view of its process and the program. Tests supply their own. */
export interface CommandContext {
  readonly input: Readable;
  /** The result of the command, and nothing else. */
  readonly output: Output;
  /** Errors, progress and logs. */
  readonly errors: Output;
  /** The environment variables. */
  readonly variables: Readonly<Record<string, string | undefined>>;
  readonly env: Env;
  /** Aborts with an `Interrupted` at the first SIGINT or SIGTERM, for a graceful shutdown. */
  readonly signal: AbortSignal;
  /**
   * Calls `reload` at each SIGHUP instead of ending the process. A closed terminal still ends it.
   */
  onHangup(reload: () => void): void;
  /** `connect` of the client library, loaded when it is called. */
  connect(options: ConnectOptions): Promise<Client>;
  /** Makes an HTTP request, loaded when it is called. */
  readonly http: Http;
  /** Starts a node as the server's entry does, loaded when it is called. */
  startServer(options: StartServerOptions): Promise<RunningServer>;
  /**
   * Runs `varve` with these arguments, those of `start --json`, as a process of its own that adds
   * its log to a file; loaded when it is called.
   */
  spawnNode(args: readonly string[], logFile: string): Promise<NodeProcess>;
}

/** A node that runs in a process of its own. */
export interface NodeProcess {
  /** True when it serves, false if it ends before. */
  readonly ready: Promise<boolean>;
  /** Known when it is ready, if its console is on. */
  readonly consoleUrl?: string | undefined;
  /** The URL of the node's HTTP API, if enabled. Known when the node is ready. */
  readonly httpApiUrl?: string | undefined;
  /** The exit code of the process, or the name of the signal that ended it. */
  readonly ended: Promise<number | string>;
  /** The newest line of its log, which says why it has ended. */
  lastLine(): Promise<string>;
  /** Requests a graceful shutdown. */
  stop(): void;
}

/**
 * How a node divides `queued.max.request.bytes`, in fractions of it. All that waits for more memory,
 * or for a client, has a share below 1, so that the requests that free memory can still run.
 */
export const MEMORY_SHARES = {
  /** Beyond the limit, for arriving bytes: a request can then be refused without ending its stream. */
  arrivingExtra: 0.25,
  /** Beyond the limit, for leaving bytes. Past it, the call with the oldest unread message ends. */
  leavingExtra: 0.5,
  /** Connections that wait for memory hold at most this, and go on when no more is in use. */
  waitingConnections: 0.5,
  /** Unread responses of unary calls. Past it, the largest owner loses its oldest. */
  unreadResponses: 0.5,
  /** What is still to come of the large messages whose turn it is, while memory is short. */
  arrivingTurns: 0.25,
  /** The HTTP/2 windows of all idle connections together. */
  windows: 0.25,
  /**
   * Beside the limit, for what clients have sent to paused calls and Kafka connections. Within the
   * limit it would keep those that wait for memory from ever going on.
   */
  unreadRequests: 0.75,
  /** Beside the limit, for the decoded appends and reads by key of all streams. */
  unansweredItems: 0.5,
  /** Beside the limit, for the promises and look-ups of those that run. */
  runningItems: 0.5,
  /** One read of a fetch stream. */
  streamRead: 0.125,
  /** What reads of fetch streams leave free, so that clients that do not read stop no writes. */
  spareForWrites: 0.125,
  /** What all Kafka connections read before they pause for a turn. */
  kafkaTurn: 0.125,
  /** The response to one Kafka fetch, as a fraction of what is still free. */
  kafkaFetch: 0.0625,
  /** The most that one request to schedule records counts for. */
  scheduleRequest: 0.5,
  /** Running calls of `Send` and `Append`, which need memory again at their leaders. */
  gatewayWrites: 0.5,
  /** One such call, while no other runs. */
  loneGatewayWrite: 0.75,
  /** Large responses that the gateway is making. It holds a few copies of each meanwhile. */
  gatewayResponses: 0.125,
} as const;

import { ClientRequest } from 'node:http';

// Whoever imports this sends each HTTP/1 request later, as if the bucket were far away. A proxy
// would take a share of the cores, and slow the plain download more than the replay.
const DELAY_MS = 30;

const { end } = ClientRequest.prototype;
ClientRequest.prototype.end = function (...args) {
  setTimeout(() => end.apply(this, args), DELAY_MS);
  return this;
};

import { type Address, formatAddress, parseAddress } from '../../base/rpc/address.ts';

const otherPort = ({ host, port }: Address): Address => ({
  host,
  port: port < 10_000 ? port + 10_000 : port + 10,
});
const thisMachine = ({ port }: Address): Address => ({ host: '127.0.0.1', port });

const problems = [
  { code: 'EADDRINUSE', problem: 'is in use by another process', mend: otherPort },
  {
    code: 'EACCES',
    problem: 'is not allowed: ports below 1024 need more rights',
    mend: otherPort,
  },
  { code: 'EADDRNOTAVAIL', problem: 'is not an address of this machine', mend: thisMachine },
  { code: 'ENOTFOUND', problem: 'has a host name that nobody knows', mend: thisMachine },
];

/**
 * Waits until a listener is open. If its address cannot be had, the error names the setting and
 * what helps.
 */
export async function listening<T>(
  setting: string,
  address: Address | string,
  listener: Promise<T>,
): Promise<T> {
  try {
    return await listener;
  } catch (error) {
    const found = problems.find(({ code }) => `${error}`.includes(code));
    if (found === undefined) throw error;
    const wanted = typeof address === 'string' ? parseAddress(address) : address;
    const detail = `${formatAddress(wanted)} ${found.problem}`;
    const other = formatAddress(found.mend(wanted));
    throw new Error(`${detail}; choose another one, such as ${other}, by --set ${setting}=…`, {
      cause: error,
    });
  }
}

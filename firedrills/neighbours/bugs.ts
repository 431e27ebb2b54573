// The bugs of the faulty application, and the settings with which an operator contains them.
import { ClusterError, type ErrorCode } from '../../src/base/index.ts';
import { type Client, connect } from '../../src/client/connect/index.ts';
import { pause } from '../support/wait.ts';

export type Account = { readonly addresses: readonly string[]; readonly secret: string };

/** Runs for ever. It calls `onReached` once it has done what harms an unprotected neighbour. */
type Bug = (account: Account, onReached: (what: string) => void) => Promise<unknown>;

export const faultyName = 'faulty';
export const faultyDirectory = '/faulty';

/** The arguments of the `doozer` commands that contain the bugs. */
export const protections: readonly (readonly string[])[] = [
  `quota ${faultyDirectory} --files 2000 --bytes 4MiB`.split(' '),
  `access limit ${faultyName} --connections 20 --watches 1000 --leases 500 --writes-per-second 100`.split(
    ' ',
  ),
];

const concurrentWriters = 8;
/** The benchmark needs no full history, and its rate limit would make this take minutes. */
const { REWRITE_COUNT: rewriteCount = '300' } = process.env;
const [watchingClients, watchesPerClient] = [3, 12_000];

const open = (account: Account): Promise<Client> => connect({ ...account });

/** Repeats `write` without a pause, whatever it returns, as a program without a back-off does. */
const repeat =
  (code: ErrorCode, write: (client: Client, n: number) => Promise<unknown>): Bug =>
  async (account, onReached) => {
    const client = await open(account);
    let n = 0;
    const run = async (): Promise<never> => {
      for (;;) {
        await write(client, n++).catch((error: unknown) => {
          if (error instanceof ClusterError && error.code === code) onReached(error.message);
        });
      }
    };
    return Promise.all(Array.from({ length: concurrentWriters }, run));
  };

export const bugs: Readonly<Record<string, Bug>> = {
  rewrites: async (account, onReached) => {
    const client = await open(account);
    for (let n = 1; ; n++) {
      await client.set(`${faultyDirectory}/state`, Buffer.alloc(1_000_000, n)).catch(() => null);
      if (n === Number(rewriteCount)) onReached(`rewrote 1 MB ${rewriteCount} times`);
      await pause(70);
    }
  },
  files: repeat('ERR_QUOTA_EXCEEDED', (client, n) => client.set(`${faultyDirectory}/${n}`, 'x')),
  leases: repeat('ERR_QUOTA_EXCEEDED', (client) => client.grant(3_600_000, { keep: false })),
  watches: async (account, onReached) => {
    process.on('warning', ({ message }) => onReached(message));
    const watchAll = async (): Promise<unknown> => {
      const client = await open(account);
      const watch = (n: number): Promise<unknown> =>
        client.watch(`${faultyDirectory}/${n}`)[Symbol.asyncIterator]().next();
      return Promise.all(Array.from({ length: watchesPerClient }, (_, n) => watch(n)));
    };
    return Promise.all(Array.from({ length: watchingClients }, watchAll));
  },
  // Each request of the program opens a client and never closes it.
  connections: async (account, onReached) => {
    for (;;) {
      open(account).catch((error: Error) => onReached(error.message));
      await pause(100);
    }
  },
};

// Connects to a web port as the page does, without a browser.
import { once } from 'node:events';
import { WebSocket } from 'ws';
import { ClusterError, createPrng } from '../../src/base/index.ts';
import { Client } from '../../src/client/index.ts';
import { openReport } from '../../src/web/client/report-reader.ts';

export const reportNames = 'services service routes locks lock leases lease cluster usage'.split(
  ' ',
);

const clock = {
  now: () => performance.now(),
  soon: (then) => void setImmediate(then),
  after: (ms, then) => {
    const timer = setTimeout(then, ms);
    return { cancel: () => clearTimeout(timer) };
  },
};

export const toQuery = (query) => ({ subject: '', search: '', status: '', after: '', ...query });

/** Returns the page's client and the source of its reports. The caller closes the client. */
export async function openPageClient(address: string, headers = {}, options = {}) {
  const get = async (path) => {
    const response = await fetch(`http://${address}${path}`, { headers });
    if (!response.ok) throw new Error(`status ${response.status}`);
    return response.json();
  };
  const connect = async () => {
    const socket = new WebSocket(
      `ws://${address}/$client?ticket=${(await get('/$ticket')).ticket}`,
    );
    await once(socket, 'open');
    return {
      send: (bytes) => socket.send(bytes),
      close: () => socket.close(),
      onMessage: (handler) => socket.on('message', handler),
      onClose: (handler) => socket.on('close', () => handler('closed')),
    };
  };
  const { session } = await get('/$ticket');
  const client = new Client(
    {
      dial: {
        connect: () =>
          connect().catch(({ message }) =>
            Promise.reject(new ClusterError('ERR_UNREACHABLE', message)),
          ),
      },
      clock,
      prng: createPrng(1),
    },
    { addresses: [address], onlyThese: true, sessionLengthMs: null, ...options },
  );
  return {
    client,
    get,
    isRestricted: session.write !== null,
    listLockDirectories: () => get('/$lock-directories'),
  };
}

/** Returns the report that a page shows for `query`. */
export async function fetchReport(address: string, query: object, headers = {}) {
  const source = await openPageClient(address, headers);
  try {
    return await openReport(source, toQuery(query))(toQuery(query));
  } finally {
    await source.client.close();
  }
}

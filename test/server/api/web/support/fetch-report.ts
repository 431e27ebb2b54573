import { WebSocket } from 'ws';
import type { Report } from '../../../../../src/server/api/web/reports/types.ts';

/** Returns the first report that a real node sends to a page for `query`. */
export const fetchReport = (address: string | null, query: object, headers = {}) =>
  new Promise<Report>((resolve, reject) => {
    const socket = new WebSocket(`ws://${address}/$live`, { headers });
    socket.on('error', reject).on('open', () => {
      for (const request of [{ kind: 'hello' }, { kind: 'report', query }])
        socket.send(JSON.stringify(request));
    });
    socket.on('message', (data) => {
      const found = JSON.parse(String(data)).find(
        ({ kind }: { kind: string }) => kind === 'report',
      );
      if (found === undefined) return;
      resolve(found.report);
      socket.close();
    });
  });

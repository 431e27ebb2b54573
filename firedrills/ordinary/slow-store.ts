// Makes the store on port 9001 a distant one on port 9000, and records each request.
import { Agent, createServer, request } from 'node:http';
import { pipeline } from 'node:stream';
import { record } from '../combined/records.ts';

const delayMs = 100;
const agent = new Agent({ keepAlive: true, timeout: 4000 });

createServer({ keepAliveTimeout: 20_000 }, (incoming, outgoing) => {
  const { headers, method = '', url: path } = incoming;
  record({ kind: 'store-request', method });
  setTimeout(() => {
    const options = { agent, headers, host: '127.0.0.1', method, path, port: 9001 };
    const forwarded = request(options, (response) => {
      outgoing.writeHead(response.statusCode ?? 502, response.headers);
      pipeline(response, outgoing, () => {});
    });
    forwarded.on('error', () => outgoing.destroy());
    pipeline(incoming, forwarded, () => {});
  }, delayMs);
}).listen(9000, '0.0.0.0');

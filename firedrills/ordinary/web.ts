// An HTTP service: `web.ts NAME VERSION PORT`. It responds with its name, version and machine, takes
// 3 s for a POST, and echoes on WebSockets. Like most programs, it has no handler for SIGTERM.
import { createServer } from 'node:http';
import { WebSocketServer } from 'ws';

const postMs = 3000;
const [name, version, port] = process.argv.slice(2);

const server = createServer((request, response) => {
  const respond = () => response.end(`${name} ${version} ${process.env['DRILL_HOST']}`);
  request.resume().on('end', () => setTimeout(respond, request.method === 'POST' ? postMs : 0));
});
new WebSocketServer({ server }).on('connection', (socket) => {
  socket.on('message', (message) => socket.send(message)).on('error', () => {});
});
server.listen(Number(port), '0.0.0.0');

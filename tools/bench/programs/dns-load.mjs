// A closed-loop DNS load generator with peerload's arguments and output. Each client has its own
// socket and queries one of `keys` services at a time. `op=srv` sends SRV queries instead of A
// queries.
import { createSocket } from 'node:dgram';
import { closedLoop, now, parseLoadArgs } from './closed-loop.mjs';

const spec = parseLoadArgs(process.argv.slice(2));
const type = spec.op === 'srv' ? 33 : 1;
const questions = Array.from({ length: spec.keys }, (_, i) => question(`web-${i}.service.doozer`));

await closedLoop(spec, async (address) => {
  const [host, port] = address.split(':');
  const socket = createSocket('udp4');
  await new Promise((connected) => socket.connect(Number(port), host, connected));
  return { run: (loop) => runOn(socket, loop) };
});

function runOn(socket, loop) {
  return new Promise((resolve) => {
    const sentMs = new Map();
    let id = 0;
    const send = () => {
      const next = loop.next();
      if (next === null) return void socket.close(resolve);
      const message = Buffer.from(questions[Number(next.key.slice(-7))]);
      id = (id + 1) & 0xffff;
      message.writeUInt16BE(id, 0);
      sentMs.set(id, now());
      socket.send(message);
    };
    socket.on('message', (answer) => {
      const atMs = sentMs.get(answer.readUInt16BE(0));
      sentMs.clear();
      const isGood = (answer[3] & 0x0f) === 0 && answer.readUInt16BE(6) > 0;
      if (isGood) {
        loop.ok(atMs);
        send();
      } else void loop.failed(new Error(`code ${answer[3] & 0x0f}`)).then(send);
    });
    send();
  });
}

function question(name) {
  const labels = name.split('.').flatMap((label) => [label.length, ...Buffer.from(label)]);
  const option = [0, 0, 41, 4, 208, 0, 0, 0, 0, 0, 0];
  return Buffer.from([0, 0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 1, ...labels, 0, 0, type, 0, 1, ...option]);
}

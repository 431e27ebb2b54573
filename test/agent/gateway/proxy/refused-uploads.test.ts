import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { expect, it, onTestFinished } from 'vitest';
import { instance, sendRequest, startProxy } from './support/proxied.ts';

const upload = { method: 'POST', body: Buffer.alloc(8 << 20) };

/** Starts a server that closes at the first bytes of a POST. In another process, that coincides with the writes. */
async function startRefusing(response: string): Promise<number> {
  const code = `net.createServer((socket) => socket.on('error', () => {}).once('data', (bytes) => {
    if (bytes[0] === 71) socket.end('HTTP/1.1 200 OK\\r\\nContent-Length: 5\\r\\nConnection: close\\r\\n\\r\\nfirst');
    else socket.pause().write(${JSON.stringify(response)}, () => socket.destroy());
  })).listen(0, '127.0.0.1', function () { console.log(String(this.address().port)); })`;
  const child = spawn(process.execPath, ['-e', code]);
  onTestFinished(() => void child.kill());
  return Number(await once(child.stdout, 'data'));
}

it.runIf(process.platform === 'linux')(
  'passes on the response of a server that closes during the upload',
  async () => {
    const { directory, port } = await startProxy();
    directory.serve('web', [await startRefusing('HTTP/1.1 413 No\r\nContent-Length: 2\r\n\r\nno')]);
    for (let i = 0; i < 20; i++)
      expect(await sendRequest(port, 'web.localhost', upload)).toMatchObject({
        status: 413,
        body: 'no',
      });
  },
);

it('does not eject a server that closes during uploads without a response', async () => {
  const timeouts = { leftOutMsMin: 600_000, leftOutMsMax: 600_000 };
  const { directory, port } = await startProxy({ timeouts });
  const refusing = await startRefusing('');
  directory.serve('web', [refusing]);
  for (let i = 0; i < 6; i++)
    expect((await sendRequest(port, 'web.localhost', upload)).status).toBe(502);
  directory.serve('web', [
    refusing,
    (await instance((_, response) => response.end('second'))).port,
  ]);
  await expect.poll(async () => (await sendRequest(port, 'web.localhost')).body).toBe('first');
});

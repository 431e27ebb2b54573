// Returns each packet to the tun device on descriptor 3 after 200 ms, because not every kernel has netem.
import { read, write } from 'node:fs';

const buffer = Buffer.alloc(65_536);
function forward(): void {
  read(3, buffer, 0, buffer.length, null, (error, length) => {
    if (error) throw error;
    const packet = Buffer.from(buffer.subarray(0, length));
    setTimeout(() => write(3, packet, () => {}), 200);
    forward();
  });
}
forward();

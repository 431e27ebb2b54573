// The baseline of the case `cli-get`: the least that a command built on doozer's packages must do.
// It parses its arguments, dials the node at the address, and packs a message.
import { Command } from 'commander';
import { pack } from 'msgpackr';
import WebSocket from 'ws';

new Command()
  .argument('<address>')
  .action((address) => {
    const socket = new WebSocket(`ws://${address}/client`, { perMessageDeflate: false });
    socket.on('open', () => {
      pack({ address });
      socket.close();
    });
  })
  .parse();

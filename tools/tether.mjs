// `node --import tools/tether.mjs PROGRAM` sends the program SIGTERM when its parent exits for any
// reason. stdin must be a pipe that only the parent holds open.
process.stdin.on('end', () => process.kill(process.pid, 'SIGTERM'));
process.stdin.on('error', () => process.kill(process.pid, 'SIGTERM'));
process.stdin.resume();
// Do not keep the process alive after the program has finished.
process.stdin.unref();

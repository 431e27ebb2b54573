// `node --import tools/lib/tether.mjs PROGRAM` sends the program SIGTERM when its parent exits for any
// reason. stdin must be a pipe that only the parent holds open.
function terminate() {
  // On Windows, a real signal would end the process without running its handlers.
  if (process.platform === 'win32' && process.emit('SIGTERM', 'SIGTERM')) return;
  process.kill(process.pid, 'SIGTERM');
}
process.stdin.on('end', terminate).on('error', terminate);
process.stdin.resume();
// Do not keep the process alive after the program has finished.
process.stdin.unref();

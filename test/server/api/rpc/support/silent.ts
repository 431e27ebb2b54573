import type { Logger } from '../../../../../src/io/interfaces/index.ts';

export const silentLogger: Logger = {
  error: () => {},
  info: () => {},
  debug: () => {},
  child: () => silentLogger,
};

export type { Directory } from './directory.ts';
export type { Gateway, GatewayOptions } from './start.ts';
export { startGateway } from './start.ts';

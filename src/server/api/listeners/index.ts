export type { ClientListenerParts } from './client-listener.ts';
export { ClientListener } from './client-listener.ts';
export type { Upgrade } from './http.ts';
export type { Metrics } from './metrics.ts';
export { Places } from './places.ts';
export type { ListenerTls } from './tls.ts';
export type { WebListenerParts } from './web.ts';
export { WebListener } from './web.ts';

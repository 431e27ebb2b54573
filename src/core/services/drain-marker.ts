/**
 * While a gateway has requests in flight at a draining instance, it keeps one more connection to it
 * open, from one of these source ports. The supervisor waits for these markers, because its socket
 * table cannot distinguish a request from a WebSocket or an idle client. Linux does not assign
 * these ports by default. They must not change, because gateways and supervisors upgrade separately.
 */
export const drainMarkerPorts = { first: 61_440, count: 32 } as const;

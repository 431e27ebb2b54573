import type { Flag } from './flag-table.ts';

/** The options of `doozer gateway`. */
export const gatewayFlags: readonly Flag[] = [
  {
    name: 'l',
    value: 'addr',
    text: 'listen there for HTTP, HOST:PORT or :80; may be repeated',
    verbs: ['gateway'],
  },
  {
    name: 'tls',
    value: 'addr',
    text: 'listen there for HTTP with TLS; may be repeated',
    verbs: ['gateway'],
  },
  {
    name: 'tlscert',
    value: 'file',
    text: 'a certificate for -tls; may be repeated to select by server name (SNI), with the first as the default; may be replaced while it runs',
    verbs: ['gateway'],
  },
  {
    name: 'tlskey',
    value: 'file',
    text: 'the key of each -tlscert, in the same order; may be replaced while it runs',
    verbs: ['gateway'],
  },
  {
    name: 'trust',
    value: 'addr',
    text: 'address or network of a proxy before it, whose X-Forwarded headers are passed on; may be repeated',
    verbs: ['gateway'],
  },
  {
    name: 'implicit',
    value: 'clients',
    text: 'clients that may use NAME.localhost and NAME.service.DOMAIN: private (default), loopback, none, all, or an address or network; may be repeated',
    verbs: ['gateway'],
  },
  {
    name: 'dns',
    value: 'addr',
    text: 'answer DNS there over UDP and TCP, HOST:PORT; may be repeated',
    verbs: ['gateway'],
  },
  {
    name: 'table',
    value: 'file',
    text: 'keeps the services, for a start while the cluster is unreachable; one for each cluster (default gateway-table in $STATE_DIRECTORY, $XDG_STATE_HOME/doozer or ~/.local/state/doozer)',
    verbs: ['gateway'],
  },
  {
    name: 'domain',
    value: 'name',
    text: 'services are called NAME.service.DOMAIN (default doozer)',
    verbs: ['gateway'],
  },
  {
    name: 'admin',
    value: 'addr',
    text: "the gateway's own port, for /services, /metrics, /livez, and /readyz, which is 200 once it knows the services (default 127.0.0.1:8047; a gateway uses a free port if that is in use)",
    verbs: ['gateway', 'services'],
  },
];

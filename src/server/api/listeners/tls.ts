import type { Certificates } from '../../../io/tls/index.ts';

/** What a listener needs to speak TLS. */
export type ListenerTls = {
  readonly certificates: Certificates;
  /** Clients too must show a certificate that the CA signed. Health questions are answered without. */
  readonly clientsCertified: boolean;
};

/** What is said to clients who need a certificate and have none. */
export const certificateWanted = 'This node wants a certificate of its clients (tlscert, tlskey)';

/**
 * Paths of PEM files. A certificate and its key must be given together. A CA may be given alone.
 */
export type TlsFiles = {
  /** One or more trusted CA certificates. */
  readonly caFile?: string;
  /** The certificate to present, followed by any intermediate certificates. */
  readonly certFile?: string;
  /** The certificate's private key, without a passphrase. */
  readonly keyFile?: string;
};

/** TLS settings as PEM strings. */
export type TlsTexts = {
  /** The trusted CA certificates. Defaults to the public CAs. */
  readonly ca?: string | readonly string[];
  /** The certificate to present, followed by any intermediate certificates. */
  readonly cert?: string;
  /** The certificate's private key, without a passphrase. */
  readonly key?: string;
  /** The host name that the remote certificate must match. Defaults to the host being dialled. */
  readonly certifiedHost?: string;
};

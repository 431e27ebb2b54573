import { parseListenAddress } from '../../../client/discovery/index.ts';

export type EndpointUrl = {
  readonly usesTls: boolean;
  readonly isUnix: boolean;
  /** HOST:PORT, or the path of a Unix socket, which starts with `/` or `./`. */
  readonly address: string;
};

/** Parses a URL in one of etcd's forms, or returns `null`. */
export function parseEndpointUrl(text: string): EndpointUrl | null {
  const [, scheme, secure, rest = ''] = /^(http|unix)(s?):\/\/(.+?)\/?$/i.exec(text.trim()) ?? [];
  if (scheme === undefined) return null;
  const usesTls = secure !== '';
  if (scheme.toLowerCase() === 'unix')
    return { usesTls, isUnix: true, address: /^\.?\//.test(rest) ? rest : `./${rest}` };
  const address = /:[0-9]+$/.test(rest) ? parseListenAddress(rest) : null;
  return address === null ? null : { usesTls, isUnix: false, address };
}

export const formatEndpointUrl = ({ address, isUnix, usesTls }: EndpointUrl): string =>
  `${isUnix ? 'unix' : 'http'}${usesTls ? 's' : ''}://${address.replace(/^\.\//, '')}`;

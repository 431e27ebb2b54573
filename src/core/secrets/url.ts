// Masks the secrets in a URL or a request target, for logs.
import { findSecrets, maskSecretsInMessage, secretMask } from './mask.ts';
import { looksRandom, secretStems } from './names.ts';

/** No rule matches a URL without one of these. Most lack them all, which saves the search for each request. */
const secretSign = new RegExp(`${secretStems.source}|sk=|[%@]|[\\w.+-]{14}`, 'i');
/** OAuth's codes and the signatures of signed URLs grant access, although their names do not say so. */
const grantName = /(?:^|[-_])(?:code|sig|signature)$/i;
/** The parameters of one URL that are searched. Further ones that may contain a secret are masked. */
const searchedParametersMax = 64;

/** Unlike `decodeURIComponent`, this accepts any input. The rules need only ASCII. */
const decodeBytes = (text: string): string =>
  text.replace(/%([0-9a-f]{2})/gi, (_, hex: string) =>
    String.fromCharCode(Number.parseInt(hex, 16)),
  );

function hasSecret(parameter: string): boolean {
  const decoded = decodeBytes(parameter);
  const [name = ''] = decoded.split('=', 1);
  if (grantName.test(name) && looksRandom(decoded.slice(name.length + 1))) return true;
  return findSecrets('/', `?${decoded}`).length > 0;
}

/** Masks the whole value of each query parameter that is or contains a likely secret, and tokens before the query. */
export function maskSecretsInUrl(url: string): string {
  if (!secretSign.test(url)) return url;
  const [base = ''] = url.split(/[?#]/, 1);
  let searchedCount = 0;
  const query = url.slice(base.length + 1).replace(/[^&]+/g, (parameter) => {
    if (!secretSign.test(parameter)) return parameter;
    if (++searchedCount <= searchedParametersMax && !hasSecret(parameter)) return parameter;
    return maskSecretsInMessage(parameter.slice(0, parameter.indexOf('=') + 1)) + secretMask;
  });
  return maskSecretsInMessage(base) + url.charAt(base.length) + query;
}

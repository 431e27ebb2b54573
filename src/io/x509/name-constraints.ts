import type { X509Certificate } from 'node:crypto';
import { BlockList, isIP } from 'node:net';
import { AsnConvert } from '@peculiar/asn1-schema';
import * as x509 from '@peculiar/asn1-x509';

/** Returns the hosts that a certificate below this CA may name (RFC 5280, 4.2.1.10). */
export function selectPermittedHosts(
  ca: X509Certificate,
  hosts: readonly string[],
): readonly string[] {
  const { extensions } = AsnConvert.parse(ca.raw, x509.Certificate).tbsCertificate;
  const extension = extensions?.find(({ extnID }) => extnID === x509.id_ce_nameConstraints);
  if (extension === undefined) return hosts;
  const { excludedSubtrees, permittedSubtrees } = AsnConvert.parse(
    extension.extnValue,
    x509.NameConstraints,
  );
  return hosts.filter((host) => {
    const [kind, isWithin] = isIP(host)
      ? (['iPAddress', isInNetwork] as const)
      : (['dNSName', isInDomain] as const);
    const match = (subtrees: readonly x509.GeneralSubtree[] = []): boolean[] =>
      [...subtrees].flatMap(({ base }) =>
        base[kind] === undefined ? [] : isWithin(host, base[kind]),
      );
    const permitted = match(permittedSubtrees);
    return (
      (permitted.length === 0 || permitted.includes(true)) &&
      !match(excludedSubtrees).includes(true)
    );
  });
}

/** A leading dot admits only the names below the domain. */
const isInDomain = (host: string, domain: string): boolean =>
  domain === '' ||
  `${domain.startsWith('.') ? '' : '.'}${host}`.endsWith(domain.toLowerCase().replace(/^\.?/, '.'));

function isInNetwork(ip: string, network: string): boolean {
  const [base = '', bits] = network.split('/');
  if (isIP(base) !== isIP(ip)) return false;
  const family = isIP(ip) === 4 ? 'ipv4' : 'ipv6';
  const list = new BlockList();
  list.addSubnet(base, Number(bits), family);
  return list.check(ip, family);
}

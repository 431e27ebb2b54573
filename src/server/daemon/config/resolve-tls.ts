import { parseAuthority, type TlsProtocol } from '../../../io/tls/index.ts';
import type { DaemonOptions, DaemonTls } from '../options.ts';
import { isTls13Suite } from './cipher-suites.ts';
import { nodeOptions, type OptionValues } from './table.ts';
import { createRequirementError, type OptionFrontEnd } from './validate.ts';

export function resolveTls(
  values: OptionValues,
  frontEnd: OptionFrontEnd,
): Pick<DaemonOptions, 'tls' | 'etcdTls' | 'tlsProtocol'> {
  const tls = resolveNodeTls(values, frontEnd);
  const etcdTls = resolveEtcdTls(values);
  if (values.etcdCaFile !== undefined) {
    if (etcdTls === undefined)
      throw createRequirementError(
        frontEnd,
        'etcdCaFile',
        'etcdCertFile',
        'TLS needs a certificate',
      );
    if (values.tlsAuto !== 'private') requireProtectedMainPort(values, frontEnd);
  }
  return { tls, etcdTls, tlsProtocol: resolveProtocol(values, frontEnd) };
}

function requireProtectedMainPort(values: OptionValues, frontEnd: OptionFrontEnd): void {
  const reason = 'a rejected client could otherwise reach the same data through the port for peers';
  if (values['tls.clientsCertified'] !== true)
    throw createRequirementError(frontEnd, 'etcdCaFile', 'tls.clientsCertified', reason);
  if (values.etcdAllowedHosts && !values.tlsAllowedHosts && !values.tlsAllowedNames)
    throw createRequirementError(frontEnd, 'etcdAllowedHosts', 'tlsAllowedHosts', reason);
}

const selfSigned = ({ tlsAutoYears }: OptionValues) => ({
  selfSignedYears: tlsAutoYears ?? nodeOptions.tlsAutoYears.default,
});

function resolveAuthority(text: string, values: OptionValues, frontEnd: OptionFrontEnd) {
  const parsed = parseAuthority(text, Date.now());
  if (parsed.kind === 'invalid') {
    const name = frontEnd.formatOptionName('tlsAuthority');
    throw frontEnd.createError('usage', `${name} cannot be used: ${parsed.reason}`);
  }
  const lifetimeMs = values.tlsLifetimeMs ?? nodeOptions.tlsLifetimeMs.default;
  return { authority: parsed.authority, lifetimeMs };
}

function resolveNodeTls(values: OptionValues, frontEnd: OptionFrontEnd): DaemonTls | null {
  const { 'tls.caFile': caFile, 'tls.certFile': certFile, 'tls.keyFile': keyFile } = values;
  if (values.tlsAuto !== undefined)
    return { ...selfSigned(values), clientsCertified: values.tlsAuto === 'private' };
  const source = values.tlsAuthority
    ? resolveAuthority(values.tlsAuthority, values, frontEnd)
    : certFile && keyFile && { certFile, keyFile };
  if (!source) return null;
  // Both kinds of port often trust the same CA.
  const crlFiles = [values.tlsCrlFile, values.etcdCrlFile].filter((path) => path !== undefined);
  return {
    ...source,
    ...(caFile !== undefined && { caFile }),
    ...(crlFiles.length > 0 && { crlFiles }),
    clientsCertified: values['tls.clientsCertified'] ?? false,
    ...(values.tlsOptional === true && { isOptional: true }),
    allowedNames: values.tlsAllowedNames,
    allowedHosts: values.tlsAllowedHosts,
  };
}

function resolveEtcdTls(values: OptionValues): DaemonTls | undefined {
  const { etcdCaFile: caFile, etcdCertFile: certFile, etcdKeyFile: keyFile, etcdCrlFile } = values;
  const rules = {
    ...(caFile !== undefined && { caFile }),
    ...(etcdCrlFile !== undefined && { crlFiles: [etcdCrlFile] }),
    clientsCertified: caFile !== undefined,
    allowedHosts: values.etcdAllowedHosts,
  };
  if (values.etcdTlsAuto === true) return { ...selfSigned(values), ...rules };
  return certFile && keyFile ? { certFile, keyFile, ...rules } : undefined;
}

function resolveProtocol(values: OptionValues, frontEnd: OptionFrontEnd): TlsProtocol | undefined {
  const { tlsCipherSuites: suites, tlsMaxVersion, tlsMinVersion } = values;
  if ((suites ?? tlsMaxVersion ?? tlsMinVersion) === undefined) return undefined;
  const needsTls13 = tlsMinVersion === '1.3' || suites?.every(isTls13Suite) === true;
  if (needsTls13 && tlsMaxVersion === '1.2') {
    const expected = '1.3, because the minimum version or the cipher suites exclude 1.2';
    throw frontEnd.createInvalidValueError('tlsMaxVersion', tlsMaxVersion, expected);
  }
  return {
    minVersion: needsTls13 ? 'TLSv1.3' : 'TLSv1.2',
    maxVersion: tlsMaxVersion === '1.2' ? 'TLSv1.2' : 'TLSv1.3',
    ...(suites && { ciphers: suites.join(':') }),
  };
}

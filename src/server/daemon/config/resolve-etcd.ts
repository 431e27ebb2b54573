import { limits, must } from '../../../base/index.ts';
import type { DaemonOptions, EtcdPortOptions } from '../options.ts';
import { type OptionValues, optionEntries } from './table.ts';
import { parseEndpointUrl } from './urls.ts';
import { createRequirementError, isSet, type OptionFrontEnd } from './validate.ts';

type EtcdConfig = EtcdPortOptions &
  Pick<
    DaemonOptions,
    'etcdName' | 'etcdAdvertisedUrls' | 'etcdRetention' | 'etcdBcryptCost' | 'server'
  >;

export function resolveEtcd(
  values: OptionValues,
  frontEnd: OptionFrontEnd,
  hasCertificate: boolean,
): EtcdConfig {
  const { etcd, etcdHistoryMs: ageMs, etcdHistoryRevisions: revisionCount } = values;
  if (etcd === undefined && !isSet(values.etcdListenUrls)) {
    const unused = optionEntries.find(([name]) => name.startsWith('etcd') && isSet(values[name]));
    if (unused === undefined) return {};
    throw createRequirementError(frontEnd, unused[0], 'etcd', 'the node does not serve that API');
  }
  const parse = (name: 'etcdListenUrls' | 'etcdMetricsUrls') =>
    values[name]?.map((text) => {
      const url = must(parseEndpointUrl(text), 'URLs are validated first');
      if (hasCertificate || !url.usesTls) return url;
      throw createRequirementError(frontEnd, name, 'etcdCertFile', `${text} needs a certificate`);
    });
  return {
    etcd,
    etcdListenUrls: parse('etcdListenUrls'),
    etcdMetricsUrls: parse('etcdMetricsUrls'),
    etcdAdvertisedUrls: values.etcdAdvertisedUrls,
    etcdHosts: values.etcdHosts?.map((host) => host.toLowerCase()),
    etcdName: values.etcdName,
    etcdBcryptCost: values.etcdBcryptCost,
    server: {
      reportedEtcdVersion: values.etcdVersion,
      etcdProgressMs: values.etcdProgressMs,
      etcdTokenTtlMs: values.etcdTokenTtlMs,
      limits: {
        etcdRequestBytesMax: values.etcdRequestBytesMax ?? limits.etcdRequestBytesMax,
        etcdTxnOperationsMax: values.etcdTxnOperationsMax ?? limits.etcdTxnOperationsMax,
      },
    },
    ...(ageMs !== undefined && { etcdRetention: { ageMs } }),
    ...(revisionCount !== undefined && { etcdRetention: { revisionCount } }),
  };
}

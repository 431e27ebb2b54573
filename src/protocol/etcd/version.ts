/**
 * The API level that the node reports. It has no suffix, because Patroni parses three numbers.
 * Kubernetes sends no progress requests to older versions.
 */
export const etcdApiVersion = '3.6.0';

// Reads the files in docs/operations/deploy, and derives what a container runtime would run.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse, parseAllDocuments } from 'yaml';
import { top } from '../support/processes.ts';

export type Variables = Readonly<Record<string, string>>;

export type ContainerSpec = {
  /** The name under which other containers find this one. */
  readonly hostName: string;
  readonly command: readonly string[];
  readonly env: Variables;
  /** The names of the persistent volumes, by mount point. */
  readonly volumes: Variables;
  /** The contents of read-only files, by path. */
  readonly files: Variables;
};

const read = (name: string): string =>
  readFileSync(join(top, 'docs/operations/deploy', name), 'utf8');

function required<T>(value: T | undefined, what: string): T {
  if (value === undefined) throw new Error(`the deployment files lack ${what}`);
  return value;
}

export function readImage(): { entrypoint: string[]; healthCheck: string[]; env: Variables } {
  const text = read('Containerfile').replaceAll('\\\n', ' ');
  const command = (pattern: RegExp): string[] =>
    JSON.parse(required(pattern.exec(text)?.[1], String(pattern)));
  const pairs = [...text.matchAll(/^ENV (.*)/gm)].flatMap(([, line = '']) => line.split(/ +/));
  return {
    entrypoint: command(/^ENTRYPOINT (.*)/m),
    healthCheck: command(/^HEALTHCHECK .* CMD (\[.*)/m),
    env: Object.fromEntries(pairs.map((pair) => pair.split(/=(.*)/))),
  };
}

type Service = { entrypoint?: string[]; environment?: Variables; volumes: string[] };

export function readComposeService(name: string, shell: Variables): ContainerSpec {
  const text = read('compose.yaml').replace(/\$\{(\w+)[^}]*\}/g, (_, variable) =>
    required(shell[variable], variable),
  );
  const service: Service = required(parse(text, { merge: true }).services[name], name);
  const image = readImage();
  return {
    hostName: name,
    command: service.entrypoint ?? image.entrypoint,
    env: { ...image.env, ...service.environment },
    volumes: Object.fromEntries(service.volumes.map((volume) => volume.split(':').reverse())),
    files: {},
  };
}

type Probe = { httpGet: { path: string; port: string } };
type Container = {
  args: string[];
  envFrom: { secretRef: { name: string } }[];
  env: {
    name: string;
    value?: string;
    valueFrom?: { fieldRef?: { fieldPath: string }; secretKeyRef?: { name: string; key: string } };
  }[];
  ports: { name: string; containerPort: number }[];
  volumeMounts: { name: string; mountPath: string }[];
  startupProbe: Probe;
  livenessProbe: Probe;
  readinessProbe: Probe;
};
type Volume = { name: string; configMap?: { name: string }; secret?: { secretName: string } };
type Resource = {
  kind: string;
  metadata: { name: string };
  data: Variables;
  spec: {
    replicas: number;
    serviceName: string;
    template: { spec: { containers: [Container]; volumes: Volume[] } };
  };
};

export type Pod = ContainerSpec & {
  /** Each is a port and a path, such as `8046/livez`. */
  readonly probes: Readonly<Record<'startup' | 'liveness' | 'readiness', string>>;
};

/** Returns the pods of the StatefulSet, given the contents of its Secrets. */
export function readPods(namespace: string, secrets: Readonly<Record<string, Variables>>): Pod[] {
  const resources: Resource[] = parseAllDocuments(read('kubernetes.yaml')).map((document) =>
    document.toJS(),
  );
  const { metadata, spec } = required(
    resources.find(({ kind }) => kind === 'StatefulSet'),
    'a StatefulSet',
  );
  const {
    containers: [container],
    volumes,
  } = spec.template.spec;
  const secret = (name = ''): Variables => required(secrets[name], `the Secret "${name}"`);
  const contents = ({ configMap, secret: source }: Volume): Variables =>
    resources.find((one) => one.kind === 'ConfigMap' && one.metadata.name === configMap?.name)
      ?.data ?? secret(source?.secretName);
  const target = ({ httpGet: { path, port } }: Probe): string =>
    `${
      required(
        container.ports.find(({ name }) => name === port),
        port,
      ).containerPort
    }${path}`;
  const image = readImage();

  return Array.from({ length: spec.replicas }, (_, ordinal): Pod => {
    const podName = `${metadata.name}-${ordinal}`;
    const fields: Variables = { 'metadata.name': podName, 'metadata.namespace': namespace };
    const env: Record<string, string> = {};
    const expand = (text: string): string =>
      text.replace(/\$\((\w+)\)/g, (_all, name) => required(env[name], name));
    for (const { secretRef } of container.envFrom) Object.assign(env, secret(secretRef.name));
    for (const { name, value, valueFrom: { fieldRef, secretKeyRef } = {} } of container.env) {
      const referenced = secretKeyRef
        ? secret(secretKeyRef.name)[secretKeyRef.key]
        : fields[fieldRef?.fieldPath ?? ''];
      env[name] = value === undefined ? required(referenced, name) : expand(value);
    }
    const claims: Record<string, string> = {};
    const files: Record<string, string> = {};
    for (const { name, mountPath } of container.volumeMounts) {
      const volume = volumes.find((one) => one.name === name);
      if (volume === undefined) claims[mountPath] = `${name}-${podName}`;
      else
        for (const [key, text] of Object.entries(contents(volume)))
          files[`${mountPath}/${key}`] = text;
    }
    return {
      hostName: `${podName}.${spec.serviceName}.${namespace}.svc`,
      command: [...image.entrypoint, ...container.args.map(expand)],
      env: { ...image.env, ...env },
      volumes: claims,
      files,
      probes: {
        startup: target(container.startupProbe),
        liveness: target(container.livenessProbe),
        readiness: target(container.readinessProbe),
      },
    };
  });
}

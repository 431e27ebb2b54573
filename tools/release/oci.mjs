// Writes an image with one layer in the OCI layout, without a container engine.
import { mkdirSync, mkdtempSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { findSourceDate, hashFile, writeTarball } from './archive.mjs';
import { run } from './run.mjs';

const mediaType = (name) => `application/vnd.oci.image.${name}`;
const blobPath = ({ digest }) => join('blobs', ...digest.split(':'));

/** Archives the directory `root` as the image `name`. `config` has its command and environment. */
export function writeOciArchive(file, { architecture, config, name, root }) {
  const layout = mkdtempSync(`${root}-layout-`);
  const writeJson = (path, value) => writeFileSync(join(layout, path), JSON.stringify(value));
  const addBlob = (type, path) => {
    const source = join(layout, path);
    const digest = `sha256:${hashFile(source)}`;
    const blob = { mediaType: mediaType(type), digest, size: statSync(source).size };
    renameSync(source, join(layout, blobPath(blob)));
    return blob;
  };
  const addJsonBlob = (type, value) => {
    writeJson('blob', value);
    return addBlob(type, 'blob');
  };
  mkdirSync(join(layout, 'blobs', 'sha256'), { recursive: true });

  const layerFile = join(layout, 'layer.tar');
  writeTarball(layerFile, root, '.');
  const rootfs = { type: 'layers', diff_ids: [`sha256:${hashFile(layerFile)}`] };
  run('gzip', ['--no-name', layerFile]);
  const layer = addBlob('layer.v1.tar+gzip', 'layer.tar.gz');

  const platform = { architecture, os: 'linux' };
  const created = new Date(findSourceDate() * 1000).toISOString();
  const configBlob = addJsonBlob('config.v1+json', { created, ...platform, config, rootfs });
  const manifest = addJsonBlob('manifest.v1+json', {
    schemaVersion: 2,
    mediaType: mediaType('manifest.v1+json'),
    config: configBlob,
    layers: [layer],
  });
  const annotations = {
    'io.containerd.image.name': name,
    'org.opencontainers.image.ref.name': name,
  };
  writeJson('index.json', {
    schemaVersion: 2,
    mediaType: mediaType('index.v1+json'),
    manifests: [{ ...manifest, platform, annotations }],
  });
  writeJson('oci-layout', { imageLayoutVersion: '1.0.0' });
  // `docker load` reads this file instead of the index.
  writeJson('manifest.json', [
    { Config: blobPath(configBlob), RepoTags: [name], Layers: [blobPath(layer)] },
  ]);
  writeTarball(file, layout, 'blobs', 'index.json', 'manifest.json', 'oci-layout');
  rmSync(layout, { recursive: true });
}

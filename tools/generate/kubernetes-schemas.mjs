// Writes the table with which the web view names the fields of Kubernetes objects:
// `node tools/generate/kubernetes-schemas.mjs PATH/TO/kube-apiserver`. It reads the protobuf
// descriptors that are compiled into that program, and keeps the stable API versions. The table is
// that of 1.34.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inflateRawSync } from 'node:zlib';
import { fromBinary } from '@bufbuild/protobuf';
import {
  FileDescriptorProtoSchema,
  FieldDescriptorProto_Label as Label,
  FieldDescriptorProto_Type as Type,
} from '@bufbuild/protobuf/wkt';
import { top } from '../lib/files.mjs';

const gzipHeader = Buffer.from('1f8b08000000000002ff', 'hex');
/** The number of the option `gogoproto.nullable`. */
const nullableOption = 65001;

function* findDescriptors(program) {
  for (let at = program.indexOf(gzipHeader); at !== -1; at = program.indexOf(gzipHeader, at + 1)) {
    const bytes = inflateRawSync(program.subarray(at + gzipHeader.length));
    if (/k8s\.io\/\S+\/generated\.proto/.test(bytes.toString('latin1', 0, 128)))
      yield fromBinary(FileDescriptorProtoSchema, bytes);
  }
}

/** Shortens `.k8s.io.api.apps.v1.Deployment` to `apps.v1.Deployment`. */
const shorten = (name) => name.split('.').slice(-3).join('.');

const getType = ({ type, typeName }) =>
  type === Type.MESSAGE ? shorten(typeName) : Type[type].toLowerCase();

/** Returns a `Field` of src/web/on-demand/protobuf.ts. */
function describeField(field, message) {
  const entry = message.nestedType.find(({ name }) => field.typeName.endsWith(`.${name}`));
  if (entry !== undefined) return [field.name, getType(entry.field[1]), 'map'];
  if (field.label === Label.REPEATED) return [field.name, getType(field), 'list'];
  const isNullable = !field.options?.$unknown?.some(({ no }) => no === nullableOption);
  return [field.name, getType(field), ...(isNullable ? ['optional'] : [])];
}

const messages = new Map();
for (const file of findDescriptors(readFileSync(process.argv[2]))) {
  for (const message of file.messageType) {
    const fields = message.field.map((field) => [field.number, describeField(field, message)]);
    messages.set(shorten(`${file.package}.${message.name}`), Object.fromEntries(fields));
  }
}

// Reviews are never stored, and custom resource definitions are stored as JSON.
const isStoredKind = (name) =>
  /^(?!apiextensions|authentication|authorization)\w+\.v\d+\./.test(name) &&
  messages.get(name)[1]?.[1] === 'meta.v1.ObjectMeta';
const used = new Set([...messages.keys()].filter(isStoredKind));
if (used.size === 0) throw new Error(`${process.argv[2]} contains no descriptors of Kubernetes`);
for (const name of used)
  for (const [, type] of Object.values(messages.get(name))) if (messages.has(type)) used.add(type);

const lines = [...used].sort().map((name) => `"${name}":${JSON.stringify(messages.get(name))}`);
const table = join(top, 'src/web/on-demand/kubernetes-schemas.json');
writeFileSync(table, `{\n${lines.join(',\n')}\n}\n`);

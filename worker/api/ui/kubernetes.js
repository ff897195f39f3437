// Recognises the values that kube-apiserver stores, and hides what is secret in them.

import { decode, utf8 } from "./bytes.js";
import { namesOfKind } from "./kubernetes_names.js";
import { fieldOf, nameOf, treeOfJson, treeOfMessage } from "./kubernetes_tree.js";
import { readMessage } from "./protobuf.js";

const PROTOBUF = utf8("k8s\0"), ENCRYPTED = utf8("k8s:enc:"), JSON_OBJECT = utf8("{");
const HEAD_FIELDS = 16; // the fields that name an object come first
const PROVIDER_BYTES = 300;
// These parts of the metadata lead an outline. The rest ends it, because it changes with every write.
const LEADING = ["name", "namespace", "labels"];
const NOT_SECRET = ["apiVersion", "kind", "type", "immutable"];

const begins = (bytes, start) => start.every((byte, i) => bytes[i] === byte);
const partOf = (bytes, number) => fieldOf(readMessage(bytes, HEAD_FIELDS).fields, number).bytes;
const titleOf = (kind, namespace, name) => `${kind} ${namespace && `${namespace}/`}${name}`.trim();

// Keeps the names of a map's entries.
function hide(node, isMap) {
  return isMap && node.children ? { ...node, children: node.children.map((entry) => hide(entry, false)) }
    : { name: node.name, bytes: node.bytes, unset: node.unset, hidden: true };
}

// All annotations are hidden: kubectl is not the only tool that keeps a copy of the data there.
const hideSecret = (nodes) => nodes.map((node) => {
  if (node.name !== "metadata" || !node.children) return NOT_SECRET.includes(node.name) ? node : hide(node, ["data", "stringData"].includes(node.name));
  return { ...node, children: node.children.map((part) => (part.name === "annotations" ? hide(part, true) : part)) };
});

function arrange(nodes) {
  const metadata = nodes.find((node) => node.name === "metadata" && node.children);
  if (!metadata) return nodes;
  const isType = ({ name }) => name === "apiVersion" || name === "kind", leads = ({ name }) => LEADING.includes(name);
  return [
    ...nodes.filter(isType),
    ...metadata.children.filter(leads),
    ...nodes.filter((node) => node !== metadata && !isType(node)),
    { ...metadata, children: metadata.children.filter((part) => !leads(part)) },
  ];
}

function objectWith(kind, title, nodes) {
  const isSecret = kind === "Secret";
  return { title, isSecret, tree: (reveals) => arrange(isSecret && !reveals ? hideSecret(nodes()) : nodes()) };
}

// The envelope is a runtime.Unknown, with a TypeMeta and the object. A damaged Secret is still known by its kind.
function protobufObject(envelope) {
  const type = partOf(envelope, 1), content = partOf(envelope, 2), metadata = partOf(content, 1);
  const [apiVersion, kind, name, namespace] = [[type, 1], [type, 2], [metadata, 1], [metadata, 3]].map((place) => nameOf(partOf(...place)));
  return kind ? objectWith(kind, titleOf(kind, namespace, name), () => [
    { name: "apiVersion", text: apiVersion },
    { name: "kind", text: kind },
    ...((content.length > 0 && treeOfMessage(content, namesOfKind(apiVersion, kind))) || [{ name: "unreadable", bytes: envelope }]),
  ]) : null;
}

// JSON can be read as it is, so only a Secret needs more.
function jsonSecret(bytes) {
  const text = decode(bytes);
  let object;
  try {
    object = text?.includes('"Secret"') && JSON.parse(text);
  } catch {
    return null;
  }
  if (object?.kind !== "Secret" || !object.apiVersion) return null;
  const [namespace, name] = [object.metadata?.namespace, object.metadata?.name].map((part) => (typeof part === "string" ? nameOf(utf8(part)) : ""));
  return objectWith("Secret", titleOf("Secret", namespace, name), () => treeOfJson(object) ?? [{ name: "unreadable", bytes }]);
}

// After its mark come the provider, its version and the name of the key.
function encryptedObject(bytes) {
  const [, provider, key] = String.fromCharCode(...bytes.subarray(0, PROVIDER_BYTES)).match(/^([\w-]+:v\d+):([!-9;-~]+):/) ?? [];
  const named = provider ? [{ name: "provider", text: provider }, { name: "key", text: key }] : [];
  return { title: "Encrypted by Kubernetes", isSecret: false, tree: () => [...named, { name: "encrypted", bytes }] };
}

// Returns { title, isSecret, tree }, or null if the value is none of these. tree(reveals) returns nodes for outline.js.
export function kubernetesObject(bytes) {
  if (begins(bytes, PROTOBUF)) return protobufObject(bytes.subarray(PROTOBUF.length));
  if (begins(bytes, ENCRYPTED)) return encryptedObject(bytes.subarray(ENCRYPTED.length));
  return begins(bytes, JSON_OBJECT) ? jsonSecret(bytes) : null;
}

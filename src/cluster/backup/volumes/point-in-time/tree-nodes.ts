/* The entries of restic's trees. Source: restic's references, "Trees and Data". Names are bytes as Latin-1 text. */
import { constants } from "node:fs";
import { z } from "zod";
import type { ChangedEntry } from "./protocol.ts";

const nodeShape = z.looseObject({
  name: z.string(),
  type: z.string(),
  inode: z.string().optional(),
  size: z.int().optional(),
  content: z.array(z.string()).nullish(),
  subtree: z.string().optional(),
  extended_attributes: z.array(z.unknown()).optional(),
});

export type TreeNode = z.infer<typeof nodeShape>;
/** The JSON of each entry. It is parsed only if needed, because a folder may have a hundred thousand. */
export type Tree = ReadonlyMap<string, string>;

/* A quote in a string is escaped, so these patterns match only the structure. */
const NODE_START = /\{"name":"((?:[^"\\]|\\.)*)","type":"/g;
/** These have 64 bits, so they are text here. */
const WIDE_NUMBER = /"(inode|device_id|device)":"?(\d+)"?/g;
/** A restore leaves out SELinux's label. */
const ATTRIBUTE = /\{"name":"(?!security\.selinux")(?:[^"\\]|\\.)*","value":/;

export function parseTree(json: string): Tree {
  const starts = Array.from(json.matchAll(NODE_START), ({ 1: name, index }) => ({ name, index }));
  return new Map(
    starts.map(({ name, index }, position) => {
      const end = (starts[position + 1]?.index ?? json.lastIndexOf("}")) - 1;
      return [unquoteName(JSON.parse(`"${name}"`)), json.slice(index, end)];
    }),
  );
}

/** restic needs the entries in the order of their bytes. */
export function formatTree(tree: Tree): string {
  return `{"nodes":[${[...tree.keys()]
    .toSorted()
    .map((name) => tree.get(name))
    .join()}]}\n`;
}

export function parseNode(json: string | undefined): TreeNode | undefined {
  return json === undefined
    ? undefined
    : nodeShape.parse(JSON.parse(json.replaceAll(WIDE_NUMBER, '"$1":"$2"')));
}

export function formatNode({ name, type, ...rest }: TreeNode): string {
  return JSON.stringify({ name, type, ...rest }).replaceAll(WIDE_NUMBER, '"$1":$2');
}

export function hasAttributes(json: string): boolean {
  return ATTRIBUTE.test(json);
}

const ESCAPES: Readonly<Record<string, string>> = {
  a: "\x07",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
};
const toLatin1 = (text: string) => Buffer.from(text).toString("latin1");

/** A stored name is a Go string literal without its quotes, such as caf\xe9 for a name that is not UTF-8. */
function unquoteName(quoted: string): string {
  return toLatin1(quoted).replaceAll(/\\(x..|u.{4}|U.{8}|.)/g, (_, escape: string) => {
    if (escape.length === 1) return ESCAPES[escape] ?? escape;
    const character = String.fromCodePoint(Number.parseInt(escape.slice(1), 16));
    return escape.startsWith("x") ? character : toLatin1(character);
  });
}

function quoteName(name: string): string {
  return name.replaceAll(/[^ !#-[\]-~]/g, (byte) => `\\x${Buffer.from(byte, "latin1").toString("hex")}`);
}

/** restic's name for each type of file, and its bits in Go's FileMode. */
const TYPES: Readonly<Record<number, readonly [string, number]>> = {
  [constants.S_IFREG]: ["file", 0],
  [constants.S_IFDIR]: ["dir", 2 ** 31],
  [constants.S_IFLNK]: ["symlink", 2 ** 27],
  [constants.S_IFIFO]: ["fifo", 2 ** 25],
  [constants.S_IFBLK]: ["dev", 2 ** 26],
  [constants.S_IFCHR]: ["chardev", 2 ** 26 + 2 ** 21],
};
/** setuid, setgid, and sticky. */
const SPECIAL_BITS = [
  [0o4000, 2 ** 23],
  [0o2000, 2 ** 22],
  [0o1000, 2 ** 20],
] as const;

/**
 * A node without its content or subtree. It has no ctime, so the next backup reads the file again: a write to a mapped
 * page may have followed without changing any time.
 */
export function buildNode({
  name,
  mode,
  uid,
  gid,
  links,
  mtimeNs,
  inode,
  device,
  rdev,
  target,
}: ChangedEntry): TreeNode {
  const [type = "irregular", typeBits = 0] = TYPES[mode & constants.S_IFMT] ?? [];
  const special = SPECIAL_BITS.reduce((sum, [bit, goBit]) => sum + (mode & bit ? goBit : 0), 0);
  const time = formatTime(BigInt(mtimeNs));
  const link = target === undefined ? undefined : Buffer.from(target, "latin1");
  return {
    name: quoteName(name),
    type,
    mode: typeBits + special + (mode & 0o777),
    mtime: time,
    atime: time,
    uid,
    gid,
    inode,
    device_id: device,
    links,
    ...(link && { linktarget: link.toString(), linktarget_raw: link.toString("base64") }),
    ...(type.endsWith("dev") && { device: rdev }),
    content: null,
  };
}

const NS_PER_SECOND = 1_000_000_000n;
/** The last second that RFC 3339 can express. */
const MAX_SECONDS = 253_402_300_799;

function formatTime(nanoseconds: bigint): string {
  const fraction = ((nanoseconds % NS_PER_SECOND) + NS_PER_SECOND) % NS_PER_SECOND;
  const seconds = Math.min(MAX_SECONDS, Number((nanoseconds - fraction) / NS_PER_SECOND));
  return new Date(seconds * 1000).toISOString().replace("000Z", `${String(fraction).padStart(9, "0")}Z`);
}

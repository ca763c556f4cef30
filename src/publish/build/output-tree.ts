import { existsSync, lstatSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { join, posix } from "node:path";
import { CastleError } from "../../errors/castle-error.ts";
import type { ErrorCode } from "../../errors/catalogue.ts";
import { sha1 } from "../../support/sha1.ts";
import { sha256 } from "../../support/sha256.ts";
import type { ReleaseFile } from "../release.ts";
import { findSecrets, isIgnoredFile, matchSecretName, warnOfHiddenFiles } from "./output-rules.ts";

export interface OutputFile extends ReleaseFile {
  /** Hex; SPDX identifies files by it. */
  readonly sha1: string;
}

/** The checked output of a site's program, sorted by path in byte order. */
export interface OutputTree {
  readonly folder: string;
  readonly files: readonly OutputFile[];
  /** Links with a target inside the site. */
  readonly links: readonly { readonly path: string; readonly target: string }[];
  /** Warnings about files that were left out. */
  readonly warnings: readonly string[];
}

interface OutputOptions {
  readonly folder: string;
  /** Paths of this machine that must not appear in a page. */
  readonly machinePaths: readonly string[];
  /** "PATH: RULE" for findings that are not secrets. */
  readonly notSecret?: readonly string[];
  /** Top-level names that belong to the repository and not to the site. */
  readonly leftOut?: ReadonlySet<string>;
}

/**
 * Lists, hashes and checks the files to publish. Synchronous, because for thousands of small files, waiting would take
 * longer than reading.
 * @throws CastleError build/secret, build/hidden-file, build/unsafe-file, build/case-collision, build/machine-path
 */
export function readOutput(options: OutputOptions): OutputTree {
  const { folder, machinePaths } = options;
  const found: FoundOutput = { files: [], links: [], hidden: [], faults: [] };
  // A missing folder is reported later, as a site without pages.
  if (existsSync(folder)) walkFolder(options, "", found);
  const redirects = new Set<string>();
  const files = found.files.map((path): OutputFile => {
    const content = readFileSync(join(folder, path));
    if (isRedirect(path, content)) redirects.add(path);
    for (const rule of findSecrets(content)) {
      if (options.notSecret?.includes(`${path}: ${rule}`) === true) continue;
      found.faults.push({ code: "build/secret", path, why: rule });
    }
    if (machinePaths.some((name) => content.includes(name))) {
      found.faults.push({ code: "build/machine-path", path, why: "contains the path of its build folder" });
    }
    return { path, sha256: sha256(content), sha1: sha1(content), bytes: content.byteLength };
  });
  // A redirect may differ from its target in case only: both lead to the same page.
  const own = found.files.filter((path) => !redirects.has(path));
  found.faults.push(...findCollisions([...own, ...found.links.map(({ path }) => path)]));
  const [first, ...others] = found.faults.toSorted((a, b) => byBytes(a.path, b.path));
  if (first !== undefined) throw outputError([first, ...others]);
  return {
    folder,
    files: files.toSorted(byPath),
    links: found.links.toSorted(byPath),
    warnings: warnOfHiddenFiles(found.hidden),
  };
}

/** Bytes; redirect pages are smaller. */
const MAX_REDIRECT_BYTES = 4096;

/** Whether a page only redirects, as Hugo's aliases do. */
function isRedirect(path: string, content: Buffer): boolean {
  if (!/\.html?$/i.test(path) || content.byteLength > MAX_REDIRECT_BYTES) return false;
  return /<meta[^>]*\shttp-equiv=["']?refresh/i.test(content.toString("latin1"));
}

interface FoundOutput {
  readonly files: string[];
  readonly links: { readonly path: string; readonly target: string }[];
  /** Left out. */
  readonly hidden: string[];
  readonly faults: OutputFault[];
}

function walkFolder(options: OutputOptions, below: string, found: FoundOutput): void {
  for (const entry of readdirSync(join(options.folder, below), { withFileTypes: true })) {
    const { name } = entry;
    if (below === "" && options.leftOut?.has(name) === true) continue;
    const path = below === "" ? name : `${below}/${name}`;
    const rule = matchSecretName(path);
    if (rule !== undefined) {
      found.faults.push({ code: "build/secret", path, why: rule });
    } else if (isIgnoredFile(name)) {
      continue;
    } else if (name.startsWith(".") && path !== ".well-known") {
      if (/\.html?$/i.test(name))
        found.faults.push({ code: "build/hidden-file", path, why: "is a hidden page" });
      else found.hidden.push(path);
    } else if (entry.isDirectory()) {
      walkFolder(options, path, found);
    } else if (entry.isSymbolicLink()) {
      addLink(options.folder, path, found);
    } else if (!entry.isFile()) {
      found.faults.push({ code: "build/unsafe-file", path, why: "is a device, socket or pipe" });
    } else if ((lstatSync(join(options.folder, path)).mode & 0o6000) !== 0) {
      found.faults.push({ code: "build/unsafe-file", path, why: "is setuid or setgid" });
    } else {
      found.files.push(path);
    }
  }
}

function addLink(folder: string, path: string, { links, faults }: FoundOutput): void {
  const target = readlinkSync(join(folder, path));
  const end = posix.join(posix.dirname(path), target);
  if (target.startsWith("/") || end === ".." || end.startsWith("../")) {
    faults.push({ code: "build/unsafe-file", path, why: "is a link that leaves the site" });
  } else {
    links.push({ path, target });
  }
}

/** Finds names that differ in case only, also of folders: some file systems cannot hold both. */
export function findCollisions(paths: readonly string[]): OutputFault[] {
  const seen = new Map<string, string>();
  const faults = new Map<string, OutputFault>();
  for (const path of paths) {
    const parts = path.split("/");
    for (let length = 1; length <= parts.length; length += 1) {
      const name = parts.slice(0, length).join("/");
      const folded = name.normalize("NFC").toLowerCase();
      const other = seen.get(folded);
      if (other === undefined) seen.set(folded, name);
      else if (other !== name) {
        faults.set(name, { code: "build/case-collision", path: name, why: `is ${other} but for its case` });
        break;
      }
    }
  }
  return [...faults.values()];
}

function byPath(a: { readonly path: string }, b: { readonly path: string }): number {
  return byBytes(a.path, b.path);
}

function byBytes(a: string, b: string): number {
  return Buffer.compare(Buffer.from(a), Buffer.from(b));
}

/** A file that must not be published. */
interface OutputFault {
  readonly code: Extract<ErrorCode, `build/${string}`>;
  readonly path: string;
  /** The broken rule, never the secret itself. */
  readonly why: string;
}

const MAX_SHOWN_FAULTS = 10;

/** Combines all faults into one error with the code of the first. */
function outputError(faults: readonly [OutputFault, ...OutputFault[]]): CastleError {
  const shown = faults.slice(0, MAX_SHOWN_FAULTS).map(({ path, why }) => `${path} (${why})`);
  const more = faults.length > MAX_SHOWN_FAULTS ? ` and ${faults.length - MAX_SHOWN_FAULTS} more` : "";
  return new CastleError(faults[0].code, {
    message: `the site's output cannot be published: ${shown.join(", ")}${more}. Nothing was pushed, what is live stays live`,
    hint: "remove the files from the site or fix them, commit and push",
    details: { faults },
  });
}

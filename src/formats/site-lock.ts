import { isNode, LineCounter, parseDocument, stringify } from "yaml";
import { z } from "zod";

/** How a site's pages are built; part of `castle.lock` because the digest depends on it. */
export type SiteBuild =
  | { readonly kind: "hugo" }
  /** The files are the pages: this folder of the repository, "." for all of it. */
  | { readonly kind: "none"; readonly output: string }
  /** A program with its arguments, run in the exported tree; it leaves the pages in `output`. */
  | { readonly kind: "command"; readonly command: readonly string[]; readonly output: string };

/**
 * Version of the image format. For the changes that need a new number, see docs/concepts/decisions/release-bytes.md.
 */
export const LAYOUT = 2;

/** `castle.lock` in the site's repository: everything besides the commit that the digest depends on. */
export interface SiteLock {
  /** The `LAYOUT` of the castle release that wrote the lock. */
  readonly layout: number;
  /** `REGISTRY/REPOSITORY@sha256:…` of one platform's manifest, never of an index. */
  readonly base: string;
  /** Exact version, for example 0.169.0; a build command finds it on its PATH. */
  readonly hugo?: string | undefined;
  readonly build: SiteBuild;
  /** More ports to listen on, for a Deployment that was written for another image. */
  readonly ports?: readonly number[] | undefined;
  /** "PATH: RULE" for findings that are not secrets. */
  readonly notSecret?: readonly string[] | undefined;
  /** Hosts that Hugo may fetch files from, `HOST` or `HOST:PORT`; only with `build: hugo`. */
  readonly remote?: readonly string[] | undefined;
}

/** The file in the site's folder. */
export const LOCK_FILE = "castle.lock";

export const INSIDE_REPOSITORY = /^(?!\/)(?!.*(?:^|\/)\.\.(?:\/|$)).+$/;

/** Without quotes, YAML reads `PATH: RULE` as a mapping. */
const finding = z.union(
  [
    z.string(),
    z
      .record(z.string(), z.string())
      .transform((entry) => Object.entries(entry).map((pair) => pair.join(": "))),
  ],
  "PATH: RULE",
);

const shape = z
  .strictObject({
    layout: z.int("a layout number").positive("a layout number"),
    base: z
      .string("an image with its digest")
      .regex(
        /^[a-z0-9.-]+(?::[0-9]+)?\/[a-z0-9._/-]+@sha256:[0-9a-f]{64}$/,
        "an image with its digest: REGISTRY/REPOSITORY@sha256:…",
      ),
    build: z.union(
      [z.enum(["hugo", "none"]), z.array(z.string()).min(1)],
      "hugo, none, or a command as a list: [npm, run, build]",
    ),
    hugo: z
      .string("a version in quotes")
      .regex(/^\d+\.\d+\.\d+$/, "an exact version, such as 0.165.0")
      .optional(),
    output: z.string().regex(INSIDE_REPOSITORY, "a folder inside the repository, such as dist").optional(),
    ports: z.array(z.int("a port").min(1, "a port").max(65_535, "a port"), "a list, such as [80]").optional(),
    notSecret: z
      .array(finding, "a list of PATH: RULE")
      .transform((entries) => entries.flat())
      .optional(),
    remote: z
      .array(
        z
          .string("a host")
          .regex(
            /^[a-z0-9-]+(?:\.[a-z0-9-]+)*(?::[0-9]{1,5})?$/i,
            "a host without https://, such as github.com",
          ),
        "a list of hosts",
      )
      .min(1, "a list of hosts")
      .optional(),
  })
  .refine(({ build, hugo }) => Array.isArray(build) || (build === "hugo") === (hugo !== undefined), {
    path: ["hugo"],
    error: "required with `build: hugo`, and not allowed with `build: none`",
  })
  .refine(({ build, remote }) => build === "hugo" || remote === undefined, {
    path: ["remote"],
    error: "only allowed with `build: hugo`; custom commands can reach any host",
  })
  .refine(({ build, output }) => Array.isArray(build) === (output !== undefined) || build === "none", {
    path: ["output"],
    error: "required with a build command, and not allowed with `build: hugo`",
  });

export interface LockProblem {
  readonly line: number;
  readonly message: string;
}

type ParsedLock =
  | { readonly ok: true; readonly lock: SiteLock }
  | { readonly ok: false; readonly problems: readonly LockProblem[] };

export function parseSiteLock(text: string): ParsedLock {
  const lines = new LineCounter();
  const document = parseDocument(text, { lineCounter: lines });
  if (document.errors.length > 0) {
    const problems = document.errors.map(({ pos, message }) => ({
      line: lines.linePos(pos[0]).line,
      message: message.split("\n")[0] ?? message,
    }));
    return { ok: false, problems };
  }
  const parsed = shape.safeParse(document.toJS());
  if (!parsed.success) {
    const problems = parsed.error.issues.map(({ path, message }) => {
      const node: unknown = document.getIn(path, true);
      return {
        line: isNode(node) && node.range ? lines.linePos(node.range[0]).line : 1,
        message: `${path.join(".") || "the file"}: ${message}`,
      };
    });
    return { ok: false, problems };
  }
  const { build, output: folder, ...rest } = parsed.data;
  return { ok: true, lock: { ...rest, build: siteBuild(build, folder ?? ".") } };
}

function siteBuild(build: "hugo" | "none" | string[], folder: string): SiteBuild {
  if (build === "hugo") return { kind: "hugo" };
  if (build === "none") return { kind: "none", output: folder };
  return { kind: "command", command: build, output: folder };
}

/** Renders the file for people; `parseSiteLock` reads it. */
export function renderSiteLock({ build, ...lock }: SiteLock): string {
  const fields = {
    layout: lock.layout,
    base: lock.base,
    build: build.kind === "command" ? build.command : build.kind,
    hugo: lock.hugo,
    output: build.kind === "hugo" ? undefined : build.output,
    ports: lock.ports,
    notSecret: lock.notSecret,
    remote: lock.remote,
  };
  return `# What a release of this site hangs on besides its commit. Written by castle publish --lock; commit it.\n${stringify(fields, { lineWidth: 0 })}`;
}

import { isNode, LineCounter, parseDocument, stringify } from "yaml";
import { z } from "zod";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { LAYOUT, type SiteBuild, type SiteLock, type SourceFacts } from "../release.ts";
import { openSource, type SourceAccess } from "../source/source-repository.ts";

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

interface LockProblem {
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

export function describeProblems(problems: readonly LockProblem[]): string {
  return problems.map(({ line, message }) => `${LOCK_FILE}:${line}: ${message}`).join("; ");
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

/**
 * Reads the lock from the commit, not from the work tree.
 * @throws CastleError source/lock-missing, source/lock-invalid
 */
export async function readSiteLock(
  source: SourceFacts,
  access: Omit<SourceAccess, "folder">,
): Promise<SiteLock> {
  const repository = await openSource({ ...access, folder: source.folder });
  const { prefix, git } = repository;
  const { exitCode, stdout } = await git.call(["show", `${source.commit}:${prefix}${LOCK_FILE}`]);
  const short = source.commit.slice(0, 12);
  if (exitCode !== 0) {
    throw new CastleError("source/lock-missing", {
      message: `commit ${short} of ${source.folder} has no ${LOCK_FILE}; nothing was built or pushed`,
      hint: `castle publish --lock, then: git add ${LOCK_FILE} && git commit && git push`,
    });
  }
  const parsed = parseSiteLock(stdout.toString("utf8"));
  if (parsed.ok) return parsed.lock;
  throw new CastleError("source/lock-invalid", {
    message: `${LOCK_FILE} of commit ${short} is invalid: ${describeProblems(parsed.problems)}. Nothing was built or pushed`,
    hint: `fix it, or run castle publish --lock; then commit and push`,
    details: { faults: parsed.problems },
  });
}

/**
 * Rejects a lock of another image format: the same commit would get a different digest than on other machines.
 * @throws CastleError source/lock-layout
 */
export function assertSupportedLayout({ layout }: SiteLock): void {
  if (layout === LAYOUT) return;
  throw new CastleError("source/lock-layout", {
    message: `${LOCK_FILE} pins layout ${layout}, but this version of castle builds layout ${LAYOUT}. Nothing was built or pushed`,
    hint:
      layout > LAYOUT
        ? "upgrade castle"
        : "castle publish --lock, then commit and push; to restore an existing release: castle rollback SITE COMMIT",
    details: { layout },
  });
}

import { CastleError } from "../../support/errors/castle-error.ts";
import {
  createPublishHost,
  findSite,
  type FoundSite,
  openTarget,
  type TargetOptions,
} from "../../features/publish/publish-target.ts";
import { recordRun } from "../../cluster/change/record-run.ts";
import type { Receipt } from "../../features/publish/delivery/receipt.ts";
import { listReleases } from "../../features/publish/history.ts";
import { pinSite } from "../../features/publish/lock/pin-site.ts";
import type { PublishPlan } from "../../features/publish/publish-plan.ts";
import {
  planSite,
  type PublishHost,
  publishSite,
  type PublishTarget,
} from "../../features/publish/publish-site.ts";
import { proveCurrentRelease } from "../../features/publish/resume.ts";
import { rollback } from "../../features/publish/rollback.ts";
import { formatBytes, formatElapsed } from "../../support/format.ts";
import type { Context } from "../context.ts";
import type { FileFlags, OutputFlags } from "../flags.ts";
import { createCommand, type ResultOf } from "../output.ts";
import { formatTable } from "../table.ts";

interface TargetFlags extends FileFlags, OutputFlags {
  /** Milliseconds. */
  readonly timeout: number;
}

interface PublishFlags extends TargetFlags {
  readonly dryRun: boolean;
  readonly plan: boolean;
  readonly resume: boolean;
  readonly lock: boolean;
  readonly dockerfile: boolean;
  readonly autoRollback: boolean;
  readonly allowFewerPages: boolean;
}

export const publish = createCommand(async (context, flags: PublishFlags, name?: string) => {
  if (flags.dryRun && (flags.lock || flags.dockerfile)) {
    throw new CastleError("command/usage", {
      message: `${flags.lock ? "--lock" : "--dockerfile"} writes files and has no dry run; nothing was changed`,
      hint: "to run it, omit --dry-run and unset CASTLE_DRY_RUN",
    });
  }
  const isDryRun = flags.dryRun || flags.plan;
  const site = await findSite(context, flags.file, name);
  const options = { timeout: flags.timeout };
  const castle = "spec" in site.from ? site.from.spec.castle : undefined;
  const host = createPublishHost(context, castle);
  if (flags.lock) return withTarget(context, site, options, (target) => lockSite(host, target, site));
  if (flags.dockerfile) {
    return withTarget(context, site, options, (target) => writeDockerFiles(host, target, site));
  }
  if (flags.resume && !isDryRun) {
    return withTarget(context, site, options, async (target) =>
      formatReceipt(await proveCurrentRelease(target), context.now(), target.url),
    );
  }
  const { allowFewerPages } = flags;
  const open = (recorded: Context) => {
    const target = openTarget(recorded, site, { ...options, fetchTip: true });
    return { ...site, target, allowFewerPages };
  };
  if (isDryRun) return formatPublishPlan(await planSite(host, open(context)));
  return withJournal(context, site, "publish", async (recorded) => {
    const publication = open(recorded);
    const receipt = await publishSite(createPublishHost(recorded, castle), publication, flags);
    return formatReceipt(receipt, context.now(), (await publication.target).url);
  });
});

/** Goes back to an earlier release. A single argument that looks like a commit is one: with one site, no name is needed. */
export const rollBack = createCommand(async (context, flags: TargetFlags, name?: string, digits?: string) => {
  const isCommit = digits === undefined && /^[0-9a-f]{7,40}$/.test(name ?? "");
  const site = await findSite(context, flags.file, isCommit ? undefined : name);
  const options = { timeout: flags.timeout, fetchTip: true };
  return withJournal(context, site, "rollback", (recorded) =>
    withTarget(recorded, site, options, async (target) => {
      const receipt = await rollback(target, isCommit ? name : digits, await target.tip);
      return formatReceipt(receipt, context.now(), target.url);
    }),
  );
});

export const showReleases = createCommand(async (context, flags: TargetFlags, name?: string) => {
  const selected = await findSite(context, flags.file, name);
  return withTarget(context, selected, flags, async (target) => {
    const releases = await listReleases(target);
    const { site } = target;
    const rows = releases.map(({ tag, digest, at, live, registry }) => [
      live ? "●" : "",
      tag,
      digest?.slice("sha256:".length, "sha256:".length + 12) ?? "",
      at ?? "never committed",
      registry,
    ]);
    return {
      kind: "SiteReleases",
      data: {
        site: site.name,
        image: site.image,
        releases: releases.map(({ digest, at, ...release }) => ({
          ...release,
          ...(digest === undefined ? {} : { digest }),
          ...(at === undefined ? {} : { at }),
        })),
      },
      text:
        rows.length === 0
          ? `${site.name} has no release yet`
          : formatTable([["", "TAG", "DIGEST", "WHEN", "REGISTRY"], ...rows]),
    };
  });
});

/** A site without a castle has no journal. */
function withJournal<T>(
  context: Context,
  { from }: FoundSite,
  verb: string,
  work: (recorded: Context) => Promise<T>,
): Promise<T> {
  return "spec" in from ? recordRun(context, from.spec, verb, work) : work(context);
}

async function withTarget<T>(
  context: Context,
  site: FoundSite,
  options: TargetOptions,
  work: (target: PublishTarget) => Promise<T>,
): Promise<T> {
  const target = await openTarget(context, site, options);
  try {
    return await work(target);
  } finally {
    await target.close();
  }
}

async function lockSite(
  host: PublishHost,
  { cluster }: PublishTarget,
  { site, folder }: FoundSite,
): Promise<ResultOf<"SiteLocked">> {
  const { path, lock, same } = await pinSite(host, folder, cluster?.api);
  return {
    kind: "SiteLocked",
    data: { site: site.name, file: path, base: lock.base, changed: !same },
    text: same
      ? `${path} is up to date`
      : `Wrote ${path}\nNext: git add castle.lock && git commit -m "Pin base and Hugo" && git push`,
  };
}

async function writeDockerFiles(
  host: PublishHost,
  target: PublishTarget,
  { site, folder }: FoundSite,
): Promise<ResultOf<"DockerfileWritten">> {
  const { writeDockerfile } = await import("../../features/publish/dockerfile.ts");
  const files = await writeDockerfile(host, target, folder);
  return {
    kind: "DockerfileWritten",
    data: { site: site.name, files },
    text: files.map(({ path, changed }) => `${changed ? "Wrote" : "Up to date:"} ${path}`).join("\n"),
  };
}

/** @param url what a browser on this machine opens; undefined: the site's own address */
function formatReceipt(receipt: Receipt, now: Date, url: string | undefined): ResultOf<"Released"> {
  const { manifests, registry, public: publicProof, ...rest } = receipt;
  return {
    kind: "Released",
    data: {
      ...rest,
      at: now.toISOString(),
      manifests: {
        commit: manifests.commit,
        file: manifests.file,
        pushed: manifests.pushed,
        ...(manifests.previous === undefined ? {} : { previous: manifests.previous }),
      },
      ...(registry === undefined ? {} : { registry }),
      ...(publicProof === undefined ? {} : { public: publicProof }),
      ...(url === undefined ? {} : { url }),
      pods: receipt.pods.map(({ node, ...pod }) => ({ ...pod, ...(node === undefined ? {} : { node }) })),
      phases: receipt.phases.map(({ detail, ...phase }) => ({
        ...phase,
        ...(detail === undefined ? {} : { detail }),
      })),
    },
    text: summarizeReceipt(receipt, url).join("\n"),
  };
}

function summarizeReceipt(receipt: Receipt, url: string | undefined): readonly string[] {
  const { outcome, tag, pods, milliseconds, manifests, public: publicProof } = receipt;
  const commit = manifests.commit.slice(0, 12);
  if (outcome === "committed") {
    return [
      `${tag} is committed (${commit}), not verified: there is no kubeconfig`,
      "Next: castle publish --resume, with KUBECONFIG set",
    ];
  }
  const files = pods.reduce((sum, pod) => sum + pod.files, 0);
  return [
    `${tag} is live: verified in ${pods.length} ${pods.length === 1 ? "pod" : "pods"} (${files} files compared) after ${formatElapsed(milliseconds)}`,
    ...(publicProof === undefined ? [] : [url ?? publicProof.url]),
  ];
}

/** Paths of each list in the text; -o json has all. */
const MAX_SHOWN_PATHS = 10;

function formatPublishPlan(plan: PublishPlan): ResultOf<"PublishPlan"> {
  const { tag, live, added, changed, gone, push, same, pages, bytes, unlisted } = plan;
  return {
    kind: "PublishPlan",
    data: { ...plan, ...(live === undefined ? {} : { live }) },
    text: [
      same ? `${tag} is already live` : `castle publish would publish ${tag}; ${live ?? "nothing"} is live`,
      `  ${pages} pages, ${formatBytes(bytes)}; ${push.blobs} blobs (${formatBytes(push.bytes)}) would be pushed`,
      ...(unlisted ? ["  the live image does not list its files, so all are shown as added"] : []),
      ...formatPaths("+", added),
      ...formatPaths("~", changed),
      ...formatPaths("-", gone),
    ].join("\n"),
    exit: same ? 0 : 3,
  };
}

function formatPaths(mark: string, paths: readonly string[]): readonly string[] {
  return [
    ...paths.slice(0, MAX_SHOWN_PATHS).map((path) => `  ${mark} ${path}`),
    ...(paths.length > MAX_SHOWN_PATHS ? [`  ${mark} and ${paths.length - MAX_SHOWN_PATHS} more`] : []),
  ];
}

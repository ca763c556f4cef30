import { recordRun } from "../../cluster/change/record-run.ts";
import type { HostContext } from "../../cluster/context/context.ts";
import { listReleases } from "./history.ts";
import { pinSite, type LockPlan } from "./lock/pin-site.ts";
import { planRelease } from "./publish-plan.ts";
import { type PublishHost, type PublishTarget, withSource } from "./publish-site.ts";
import {
  createPublishHost,
  findSite,
  type FoundSite,
  openTarget,
  type TargetOptions,
} from "./publish-target.ts";
import { publish, type PublishOptions } from "./publish.ts";
import { proveCurrentRelease } from "./resume.ts";
import { rollback } from "./rollback.ts";
import type { PublishPlan, Receipt, KnownRelease, WrittenFile } from "./documents.ts";
import type { Site } from "../../spec/castle.ts";
import type { DeliverySite } from "./delivery/delivery.ts";

/** Selects a site. The name is optional if the file has only one. */
export interface SiteRequest {
  readonly file: string;
  readonly name: string | undefined;
  /** Milliseconds. */
  readonly timeout: number;
}

interface ReleaseRequest extends SiteRequest {
  readonly autoRollback: boolean;
  readonly pushOnly: boolean;
  readonly allowFewerPages: boolean;
}

export interface Released {
  readonly receipt: Receipt;
  /** What a browser on this machine opens. If undefined, it is the site's own address. */
  readonly url: string | undefined;
}

/** Builds a site, and compares it with the live release. */
export async function previewRelease(context: HostContext, request: ReleaseRequest): Promise<PublishPlan> {
  const site = await findSite(context, request.file, request.name);
  return withRelease(context, site, request, planRelease);
}

/** Builds a site, pushes it, and verifies that it is live. */
export async function releaseSite(context: HostContext, request: ReleaseRequest): Promise<Released> {
  const site = await findSite(context, request.file, request.name);
  return withJournal(context, site, "publish", (recorded) =>
    withRelease(recorded, site, request, async (target, options) => ({
      receipt: await publish(target, options),
      url: target.url,
    })),
  );
}

/** Verifies the release that is already committed. */
export function resumeRelease(context: HostContext, request: SiteRequest): Promise<Released> {
  return withSite(context, request, async (target) => ({
    receipt: await proveCurrentRelease(target),
    url: target.url,
  }));
}

/** @param commit the first digits of the release's commit; by default the previous release */
export async function rollBackSite(
  context: HostContext,
  { file, name, timeout }: SiteRequest,
  commit: string | undefined,
): Promise<Released> {
  const site = await findSite(context, file, name);
  return withJournal(context, site, "rollback", (recorded) =>
    withTarget(recorded, site, { timeout, fetchTip: true }, async (target) => ({
      receipt: await rollback(target, commit, await target.tip),
      url: target.url,
    })),
  );
}

export interface SiteReleases {
  readonly site: DeliverySite;
  readonly releases: readonly KnownRelease[];
}

export function listSiteReleases(context: HostContext, request: SiteRequest): Promise<SiteReleases> {
  return withSite(context, request, async (target) => ({
    site: target.site,
    releases: await listReleases(target),
  }));
}

export interface LockedSite extends LockPlan {
  readonly site: Site;
}

/** Writes castle.lock. */
export function lockSite(
  context: HostContext,
  request: SiteRequest & { readonly pages?: string },
): Promise<LockedSite> {
  return withSite(context, request, async ({ cluster }, found) => ({
    site: found.site,
    ...(await pinSite(createHost(context, found), found.folder, cluster?.api, request.pages)),
  }));
}

export interface DockerFiles {
  readonly site: Site;
  readonly files: readonly WrittenFile[];
}

export function writeDockerFiles(context: HostContext, request: SiteRequest): Promise<DockerFiles> {
  return withSite(context, request, async (target, found) => {
    const { writeDockerfile } = await import("./dockerfile.ts");
    return {
      site: found.site,
      files: await writeDockerfile(createHost(context, found), target, found.folder),
    };
  });
}

function createHost(context: HostContext, { from }: FoundSite): PublishHost {
  return createPublishHost(context, "spec" in from ? from.spec.castle : undefined);
}

/** Does not wait for the target, so that the source is read meanwhile. */
function withRelease<T>(
  context: HostContext,
  site: FoundSite,
  { timeout, allowFewerPages, autoRollback, pushOnly }: ReleaseRequest,
  work: (target: PublishTarget, options: PublishOptions) => Promise<T>,
): Promise<T> {
  const opening = openTarget(context, site, { timeout, fetchTip: true });
  return withSource(
    createHost(context, site),
    { ...site, target: opening, allowFewerPages },
    (target, options) => work(target, { ...options, autoRollback, pushOnly }),
  );
}

/** A site without a cluster has no journal. */
function withJournal<T>(
  context: HostContext,
  { from }: FoundSite,
  verb: string,
  work: (recorded: HostContext) => Promise<T>,
): Promise<T> {
  return "spec" in from ? recordRun(context, from.spec, verb, work) : work(context);
}

async function withSite<T>(
  context: HostContext,
  { file, name, timeout }: SiteRequest,
  work: (target: PublishTarget, site: FoundSite) => Promise<T>,
): Promise<T> {
  const site = await findSite(context, file, name);
  return withTarget(context, site, { timeout }, (target) => work(target, site));
}

async function withTarget<T>(
  context: HostContext,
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

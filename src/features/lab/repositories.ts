import { resolve } from "node:path";
import { ensureClone } from "../../clients/git/user-clone.ts";
import { type CastleContext, labFoldersFor } from "../../cluster/context/context.ts";
import { requireInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import { labNotRunningError } from "../../cluster/hypervisor/lab.ts";
import { findLab } from "../../lab/daemon/launch.ts";
import { overridesFolder } from "../../manifests/platform/flux-sync.ts";
import { getLab } from "../../spec/lab.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreCode } from "../../support/errors/failure.ts";
import { runStep } from "../../support/journal/step.ts";
import { Secret } from "../../support/secret.ts";
import { pinSite } from "../publish/lock/pin-site.ts";
import { createPublishHost, selectSite } from "../publish/publish-target.ts";
import { ensureRepository, type RepositoryResult } from "../publish/source/new-repository.ts";

export interface ClonedManifests {
  readonly folder: string;
  readonly remote: string;
  readonly made: boolean;
  readonly overrides: string;
}

/** Clones the lab's GitOps repository for the user. @throws CastleError lifecycle/not-raised, platform/not-installed … */
export async function cloneManifests(context: CastleContext, path: string): Promise<ClonedManifests> {
  const { gitops, name } = context.castle;
  if (gitops === undefined) {
    throw new CastleError("platform/not-installed", {
      message: `Cluster ${name} has no gitops section in castle.yaml, so it has no repository`,
      hint: "add gitops to castle.yaml, then: castle up",
    });
  }
  if (gitops.repository !== undefined) {
    throw new CastleError("command/usage", {
      message: `The GitOps repository of cluster ${name} is on your own server, so castle cannot create a login for it`,
      hint: `git clone ${gitops.repository}`,
    });
  }
  const { repository, login } = await (await requireInfrastructure(context)).platform();
  if (login === undefined) throw new Error("a lab's own Git server has a login");
  const folder = resolve(context.cwd, path);
  const remote = repository.outside;
  const { username, token: password } = login;
  const made = await ensureClone({
    folder,
    remote: { url: remote, username, password, branch: gitops.branch },
    environment: context.env,
    signal: context.signal,
  });
  return { folder, remote, made, overrides: overridesFolder(gitops) };
}

export interface CreatedSource extends RepositoryResult {
  readonly site: string;
  readonly folder: string;
  readonly remote: string;
}

/**
 * Creates a site's repository: a work tree where castle.yaml says, with the lab's Git server as its remote.
 * @param from the folder with the first content of the repository
 */
export async function createSource(
  context: CastleContext,
  name: string | undefined,
  { file, from }: { readonly file: string; readonly from: string },
): Promise<CreatedSource> {
  const { castle, cwd, env: environment, report, signal } = context;
  const site = selectSite(castle.sites ?? [], name, file);
  const hypervisor = getLab(castle);
  if (hypervisor === undefined) {
    throw new CastleError("command/usage", {
      message: `Cluster ${castle.name} is not in a lab, so castle provides no Git server for it`,
      hint: `make ${site.source} a repository with your own remote, then: castle publish ${site.name}`,
    });
  }
  const lab = await findLab(labFoldersFor(context, hypervisor.lab));
  if (lab === undefined) throw await labNotRunningError(context);
  const { git } = await lab.control.call("services", { git: true });
  if (git === undefined) throw new Error("the lab did not start its Git server");
  const folder = resolve(context.folder, site.source);
  const url = `${git.outside}/sources/${site.name}-src.git`;
  const { username, token } = git.author;
  const host = createPublishHost(context, castle);
  const step = { id: "lab-source", title: `Repository of ${site.name}` };
  const { repository } = await runStep(report, step, async () => {
    const repository = await ensureRepository({
      folder,
      from: resolve(cwd, from),
      remote: { url, username, password: new Secret(token) },
      complete: async (workTree) => {
        // Without a lock, castle publish says how to choose the pages.
        await pinSite(host, workTree).catch(ignoreCode("source/unknown-build"));
      },
      environment,
      signal,
    });
    const { made, commit } = repository;
    return { repository, detail: `${made ? "created" : "exists"} at ${commit.slice(0, 12)}` };
  });
  return { site: site.name, folder, remote: url, ...repository };
}

import { resolve } from "node:path";
import { labFoldersFor } from "../../../cluster/context/context.ts";
import { labNotRunningError } from "../../../cluster/context/lab.ts";
import { createPublishHost, selectSite } from "../../../features/publish/publish-target.ts";
import { loadCastle } from "../../../cluster/context/spec-file.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { runStep } from "../../../support/journal/step.ts";
import { findLab } from "../../../lab/daemon/launch.ts";
import { pinSite } from "../../../features/publish/lock/pin-site.ts";
import { ensureRepository } from "../../../features/publish/source/new-repository.ts";
import { getLab } from "../../../spec/lab.ts";
import { Secret } from "../../../support/secret.ts";
import type { FileFlags, OutputFlags } from "../../flags.ts";
import { createCommand } from "../../output.ts";

interface SourceFlags extends FileFlags, OutputFlags {
  /** Folder with the first content of the repository. */
  readonly from: string;
}

/** Creates a site's repository: a work tree where the spec says, with the lab's Git server as its remote. */
export const createSource = createCommand(async (context, { file, from }: SourceFlags, name?: string) => {
  const castleContext = await loadCastle(context, file);
  const { castle, cwd, env: environment, report, signal } = castleContext;
  const site = selectSite(castle.sites ?? [], name, file);
  const hypervisor = getLab(castle);
  if (hypervisor === undefined) {
    throw new CastleError("command/usage", {
      message: `Cluster ${castle.name} runs on Proxmox, where castle does not provide a Git server`,
      hint: `make ${site.source} a repository with your own remote, then: castle publish ${site.name}`,
    });
  }
  const lab = await findLab(labFoldersFor(context, hypervisor.lab));
  if (lab === undefined) throw await labNotRunningError(castleContext);
  const { git } = await lab.control.call("services", { git: true });
  if (git === undefined) throw new Error("the lab did not start its Git server");
  const folder = resolve(castleContext.folder, site.source);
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
        await pinSite(host, workTree);
      },
      environment,
      signal,
    });
    const { made, commit } = repository;
    return { repository, detail: `${made ? "created" : "exists"} at ${commit.slice(0, 12)}` };
  });
  return {
    kind: "LabSource",
    data: { site: site.name, folder, remote: url, ...repository },
    text: [
      `${folder} is the repository of ${site.name}: ${url}`,
      `Next: edit, git commit, git push, castle publish ${site.name}`,
    ].join("\n"),
  };
});

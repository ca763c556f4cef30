import { resolve } from "node:path";
import { requireInfrastructure } from "../../../cluster/context/infrastructure.ts";
import { loadCastle } from "../../../cluster/context/spec-file.ts";
import { CastleError } from "../../../support/errors/castle-error.ts";
import { ensureClone } from "../../../clients/git/user-clone.ts";
import { overridesFolder } from "../../../manifests/platform/flux-sync.ts";
import type { FileFlags, OutputFlags } from "../../flags.ts";
import { createCommand } from "../../output.ts";

type ManifestsFlags = FileFlags & OutputFlags;

/** Clones the lab's GitOps repository for the user. @throws CastleError lifecycle/not-raised, platform/not-installed … */
export const cloneManifests = createCommand(async (context, { file }: ManifestsFlags, path: string) => {
  const castleContext = await loadCastle(context, file);
  const { gitops, name } = castleContext.castle;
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
  const { repository, login } = await (await requireInfrastructure(castleContext)).platform();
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
  return {
    kind: "LabManifests",
    data: { castle: name, folder, remote, made },
    text: [
      `${folder} is ${made ? "a" : "already a"} clone of ${remote}`,
      `Next: edit ${overridesFolder(gitops)}, git commit, git push, castle reconcile`,
    ].join("\n"),
  };
});

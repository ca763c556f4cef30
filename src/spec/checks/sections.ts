import { posix } from "node:path";
import type { Draft } from "../draft.ts";
import { formatPath, type Path } from "../problem.ts";
import { checkDistinct, checkDuplicates } from "./duplicates.ts";
import { checkLoadBalancer } from "./load-balancer.ts";
import { listItems } from "./members.ts";
import { checkSchedule } from "./schedule.ts";

/** Checks constraints between the platform settings. */
export function checkSections(draft: Draft): void {
  checkDuplicates(draft, ["talos", "extensions"]);
  for (const key of ["name", "host", "image"]) checkSites(draft, key);
  checkWildcards(draft);
  checkNameServers(draft);
  checkDisks(draft);
  checkSchedule(draft);
  checkApps(draft);
  checkLoadBalancer(draft);
}

/** Flux applies every file below a tree, so a tree must not overlap with what castle has Flux apply. */
function checkApps(draft: Draft): void {
  const own = draft.text(["gitops", "path"], `clusters/${draft.text(["castle"])}`);
  if (own === undefined) return;
  const entries = (draft.texts(["gitops", "apps"]) ?? []).map((entry) => posix.join(entry, "."));
  const folders = posix.join(own, "apps/*");
  const taken = ["castle", "overrides", ...(entries.includes(folders) ? ["apps"] : [])];
  for (const [index, entry] of entries.entries()) {
    if (entry === folders) continue;
    const path = ["gitops", "apps", index];
    const is = `${formatPath(path)} is ${entry}`;
    const overlap = taken
      .map((name) => posix.join(own, name))
      .find((folder) => isInside(folder, entry) || isInside(entry, folder));
    if (/[*\\]/.test(entry)) {
      draft.problem(path, {
        message: `${is}, which is not the path of a folder`,
        hint: `separate folders with /; the only entry with a wildcard is ${folders}`,
      });
    } else if (overlap !== undefined) {
      draft.problem(path, {
        message: `${is}, which overlaps with ${overlap}`,
        hint: "set gitops.path to a folder outside your tree, or list the tree's subfolders",
      });
    }
  }
}

function isInside(path: string, folder: string): boolean {
  return !posix.relative(`/${folder}`, `/${path}`).startsWith("..");
}

/** Wildcard certificates cannot use HTTP challenges. */
function checkWildcards(draft: Draft): void {
  const hosts = draft.texts(["ingress", "hosts"]) ?? [];
  const index = hosts.findIndex((host) => host.startsWith("*."));
  if (index < 0 || !draft.has(["ingress", "tls"]) || draft.has(["ingress", "tls", "dns"])) return;
  draft.problem(["ingress", "hosts", index], {
    message: `ingress.hosts[${index}] is ${hosts[index]}, whose certificate requires a DNS challenge`,
    hint: "set the zone's DNS provider, such as ingress: { tls: { dns: { provider: cloudflare } } }",
  });
}

function checkNameServers(draft: Draft): void {
  if (draft.text(["ingress", "tls", "certManager"]) !== "external") return;
  for (const key of ["recursiveNameservers", "recursiveNameserversOnly"]) {
    const path = ["ingress", "tls", key];
    if (!draft.has(path)) continue;
    draft.problem(path, {
      message: `${formatPath(path)} has no effect with certManager: external`,
      hint: "set it in the configuration of your own cert-manager",
      part: "key",
    });
  }
}

/** Talos stores the encryption settings of STATE in META, which is never encrypted, so a static key would be exposed. */
function checkDisks(draft: Draft): void {
  const path: Path = ["disks", "encryption", "state"];
  if (!draft.is(path, true) || draft.text(["disks", "encryption", "key"]) !== "static") return;
  draft.problem(path, {
    message:
      "disks.encryption.state is true, but a static key for STATE would be stored unencrypted on the same disk",
    hint: "set disks.encryption.key to nodeID, tpm or a kms, or leave STATE unencrypted",
  });
}

/** Two sites with one name, host or image would overwrite each other's releases. */
function checkSites(draft: Draft, key: string): void {
  const paths = listItems(draft, ["sites"]).map((site) => [...site, key]);
  checkDistinct(draft, paths, `give each site its own ${key}`);
}

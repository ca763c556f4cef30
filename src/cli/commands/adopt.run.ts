import { dirname, join } from "node:path";
import { formatRecoveryList } from "../../cluster/backup/take/recovery-list.ts";
import { listAdopted } from "../../spec/adoption.ts";
import { createResult } from "../create-result.ts";
import { createCommand, type ResultOf } from "../output.ts";
import { parseEndpoint, readTrust } from "./init-flags.ts";
import { type AdoptOutcome, runAdopt } from "../../features/adopt/run-adopt.ts";
import type { ClaimState } from "../../cluster/volumes/documents.ts";
import type { AdoptFlags } from "./adopt.ts";

/** @throws CastleError lifecycle/not-adoptable, spec/exists, command/usage, infra/… */
export const adoptCluster = createCommand(async (context, flags: AdoptFlags) => {
  const { file, endpoint } = flags;
  const readProxmox = async () =>
    endpoint === undefined
      ? undefined
      : { endpoint: parseEndpoint(endpoint), trust: await readTrust(context.cwd, flags) };
  return formatAdoption(file, await runAdopt(context, { ...flags, readProxmox }));
});

function formatAdoption(
  file: string,
  { castle, done, plan, recovery }: AdoptOutcome,
): ResultOf<"CastleAdopted"> {
  const { obstacles = [], notes = [], suggestions = [], claims } = plan ?? {};
  const patches = [...(plan?.patches.files ?? [])].map(([path, text]) => ({
    path: join(dirname(file), path),
    text,
  }));
  const files = plan === undefined ? [] : [{ path: file, text: plan.text }, ...patches];
  const nodes = castle.nodes.map(({ name, address, vmid, metal }) => ({
    name,
    address,
    ...(!metal && { vmid }),
  }));
  const summary = done
    ? [
        `Cluster ${castle.name} is adopted: ${nodes.map(({ name }) => name).join(", ")}. No node was changed.`,
        ...(plan === undefined
          ? []
          : [`Wrote ${file}, ${castle.name}.secrets.age and ${patches.length} patch files.`]),
      ]
    : files.map(({ path, text }) => `# --- ${path}\n${text}`);
  const next =
    obstacles.length > 0
      ? "Nothing was changed."
      : "Nothing was changed. Next: the same command without --dry-run";
  return createResult({
    kind: "CastleAdopted",
    data: {
      castle: castle.name,
      done,
      nodes,
      files,
      obstacles,
      notes,
      claims,
      suggestions,
      ...(recovery.length > 0 && { recovery }),
    },
    text: [
      ...summary,
      ...formatList("Defaults of castle that these nodes do not get; add those that you want:", suggestions),
      ...formatList("Good to know:", notes),
      ...formatClaims(claims),
      ...formatList("The cluster cannot be adopted as it is:", obstacles),
      ...(done && listAdopted(castle).length > 0 && nodes.some(({ vmid }) => vmid !== undefined)
        ? FORGET_LINES
        : []),
      "",
      ...formatRecoveryList(recovery),
      done ? "Next: castle plan, castle backup. To undo this: castle leave" : next,
    ].join("\n"),
    omitsPlan: plan !== undefined,
    exit: obstacles.length > 0 ? 3 : 0,
  });
}

export function formatClaims(claims: readonly ClaimState[] = []): readonly string[] {
  return Object.entries({
    selected: "castle backup will copy the data of these claims:",
    excluded: "Backups leave out these claims:",
    unprotected:
      "These claims are not protected. Add each to backup.volumes.include or backup.volumes.exclude:",
  }).flatMap(([state, title]) =>
    formatList(
      title,
      claims
        .filter(({ protection }) => protection === state)
        .map(({ claim, reason }) => (reason === undefined ? claim : `${claim}: ${reason}`)),
    ),
  );
}

function formatList(title: string, lines: readonly string[]): readonly string[] {
  return lines.length === 0 ? [] : ["", title, ...lines.map((line) => `  - ${line}`)];
}

const FORGET_LINES = [
  "",
  "If Terraform or OpenTofu created the cluster, make it forget the machines, so that it cannot change or destroy them.",
  "In its folder, stop any automatic apply, and run:",
  "  (umask 077; terraform state pull > before-castle.tfstate)",
  "  terraform state list | grep -E '(^|\\.)(proxmox_virtual_environment_vm|proxmox_vm_qemu|talos_[a-z_]+)\\.'",
  "  terraform state rm 'ADDRESS'    # for each line that belongs to this cluster",
  "Then delete those resources from its files. Do not run terraform destroy or apply before that.",
];

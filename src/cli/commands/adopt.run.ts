import { createReadStream } from "node:fs";
import { homedir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { buffer } from "node:stream/consumers";
import { parseDocument } from "yaml";
import type { CastleContext } from "../../cluster/context/context.ts";
import { ensureTerraform } from "../../cluster/context/prerequisites.ts";
import { needsTerraform } from "../../cluster/context/programs.ts";
import { openSecretStore } from "../../cluster/context/secret-store.ts";
import { loadCastle } from "../../cluster/context/spec-file.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { affectNodes } from "../../cluster/infrastructure/effects.ts";
import { type AdoptionPlan, isAdoptionOf, planAdoption, writeAdoption } from "../../features/adopt/adopt.ts";
import { planTakeOver, takeOver } from "../../features/adopt/take-over.ts";
import { formatRecoveryList, takeRecoveryList } from "../../features/backup/recovery-list.ts";
import { runChange } from "../../cluster/change/run-change.ts";
import { listAdopted } from "../../spec/adoption.ts";
import type { Castle } from "../../spec/castle.ts";
import { getAt, getMapping } from "../../spec/config-tree.ts";
import { listVirtual } from "../../spec/metal.ts";
import { decodeText } from "../../support/decode-text.ts";
import { exists } from "../../support/exists.ts";
import { Secret } from "../../support/secret.ts";
import { readCredentials, readTargets } from "../../clients/talos/talosconfig.ts";
import type { ClaimState } from "../../cluster/volumes/claim-text.ts";
import type { Context } from "../context.ts";
import { createCommand, type ResultOf } from "../output.ts";
import { type InitFlags, parseEndpoint, readTrust } from "./init-flags.ts";

const MAX_TALOSCONFIG_BYTES = 1024 ** 2;

interface AdoptFlags extends Pick<InitFlags, "file" | "output" | "endpoint" | "ca" | "insecure"> {
  readonly dryRun: boolean;
  readonly installTools: boolean;
  readonly talosconfig?: string;
  readonly context?: string;
  readonly node?: string;
  readonly name?: string;
}

/** @throws CastleError lifecycle/not-adoptable, spec/exists, command/usage, infra/… */
export const adoptCluster = createCommand(async (context, flags: AdoptFlags) => {
  const { file, name, endpoint, dryRun } = flags;
  if (await exists(resolve(context.cwd, file))) return resumeAdoption(context, flags);
  const { credentials, endpoints } = await readTalosconfig(context, flags);
  const proxmox =
    endpoint === undefined
      ? undefined
      : { endpoint: parseEndpoint(endpoint), trust: await readTrust(context.cwd, flags) };
  const plan = await planAdoption(context, { name, credentials, endpoints, proxmox });
  const { obstacles } = plan;
  const refusal = new CastleError("lifecycle/not-adoptable", {
    message: `The cluster cannot be adopted as it is:\n${obstacles.map((one) => `- ${one}`).join("\n")}`,
    hint: "nothing was changed; castle adopt --dry-run shows the files",
    details: { obstacles },
  });
  context.showPlan?.({
    effects: [...affectNodes("tag", listVirtual(plan.castle)), TAKE_OVER],
    refusals: obstacles.length === 0 ? [] : [refusal],
    notes: [],
  });
  if (dryRun) return { ...formatAdoption(plan.castle, { file, done: false }, plan), omitsPlan: true };
  if (obstacles.length > 0) throw refusal;
  if (proxmox !== undefined) await ensureTerraform(context, flags.installTools);
  await writeAdoption(context, file, plan);
  return finishAdoption(await loadCastle(context, file), flags, plan);
});

const TAKE_OVER = { kind: "take-over" } as const;

/** After `castle leave`, the secret store still has the credentials, so no talosconfig is needed. */
async function resumeAdoption(context: Context, flags: AdoptFlags) {
  const castleContext = await loadCastle(context, flags.file);
  const wasLeft = (await openSecretStore(castleContext).get("handed-over")) !== undefined;
  const isOwn =
    (wasLeft && flags.talosconfig === undefined) ||
    ((wasLeft || listAdopted(castleContext.castle).length > 0) &&
      (await isAdoptionOf(castleContext, (await readTalosconfig(context, flags)).credentials)));
  if (!isOwn) {
    throw new CastleError("spec/exists", {
      message: `${flags.file} already exists, and was not written by castle adopt for this cluster`,
      hint: "use an empty folder, or -f FOLDER/castle.yaml",
    });
  }
  if (!flags.dryRun && needsTerraform(castleContext.castle))
    await ensureTerraform(context, flags.installTools);
  return finishAdoption(castleContext, flags);
}

async function finishAdoption(context: CastleContext, { file, dryRun }: AdoptFlags, plan?: AdoptionPlan) {
  const change = { verb: "adopt", effects: [TAKE_OVER], plan: planTakeOver, apply: takeOver };
  const { done } = await runChange(context, { dryRun }, change);
  return formatAdoption(context.castle, { file, done }, plan, done ? await takeRecoveryList(context) : []);
}

async function readTalosconfig({ cwd, env }: Context, flags: AdoptFlags) {
  const file = flags.talosconfig ?? env["TALOSCONFIG"] ?? join(env["HOME"] ?? homedir(), ".talos", "config");
  const refuse = (
    problem: string,
    hint = "pass the talosconfig that you use with talosctl: --talosconfig FILE",
  ) => new CastleError("command/usage", { message: `${file} ${problem}`, hint });
  const bytes = await buffer(createReadStream(resolve(cwd, file), { end: MAX_TALOSCONFIG_BYTES })).catch(
    ({ code }: NodeJS.ErrnoException) => {
      throw refuse(code === "ENOENT" ? "does not exist" : `cannot be read (${code})`);
    },
  );
  if (bytes.length > MAX_TALOSCONFIG_BYTES) throw refuse("is larger than 1 MiB");
  // The parser's messages would quote the keys.
  const document = parseDocument(decodeText(bytes));
  let tree: unknown;
  try {
    if (document.errors.length === 0) tree = document.toJS();
  } catch {
    throw refuse("has too many YAML aliases, or one without an anchor");
  }
  const contexts = getMapping(tree, "contexts");
  const names = Object.keys(contexts);
  if (names.length === 0 || Array.isArray(getAt(tree, "clusters"))) throw refuse("is not a talosconfig");
  const name = flags.context ?? String(getAt(tree, "context"));
  if (!names.includes(name))
    throw refuse(`has no context ${name}`, `choose one with --context: ${names.join(", ")}`);
  if (typeof getAt(contexts[name], "key") !== "string")
    throw refuse(
      `has no client certificate in context ${name}`,
      "a cluster that Omni manages cannot be adopted",
    );
  const talosconfig = new Secret(JSON.stringify({ context: name, contexts: { [name]: contexts[name] } }));
  const targets = readTargets(talosconfig);
  const endpoints =
    flags.node === undefined ? [...new Set([...targets.endpoints, ...targets.nodes])] : [flags.node];
  if (endpoints.length === 0) throw refuse("has no endpoints", "name a control plane with --node ADDRESS");
  return { credentials: readCredentials(talosconfig), endpoints };
}

function formatAdoption(
  castle: Castle,
  { file, done }: { readonly file: string; readonly done: boolean },
  plan: AdoptionPlan | undefined,
  recovery: readonly string[] = [],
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
  return {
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
    exit: obstacles.length > 0 ? 3 : 0,
  };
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

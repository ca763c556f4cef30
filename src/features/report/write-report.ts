import { access, constants, lstat, writeFile } from "node:fs/promises";
import { arch, release, type } from "node:os";
import { dirname, resolve } from "node:path";
import { versions } from "node:process";
import { TalosClient } from "../../clients/talos/client.ts";
import { logLines } from "../../clients/talos/logs.ts";
import { readCredentials } from "../../clients/talos/talosconfig.ts";
import { requireSecret } from "../../clients/secrets/require-secret.ts";
import { readAllSecrets } from "../../clients/secrets/store.ts";
import { type CastleContext, type HostContext, labFoldersFor } from "../../cluster/context/context.ts";
import { requireInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { NodeClients } from "../../cluster/infrastructure/node-clients.ts";
import { consoleSinceBoot } from "../../lab/machine/console.ts";
import { machineNames } from "../../lab/machine/names.ts";
import type { CastleNode } from "../../spec/castle.ts";
import { getLab } from "../../spec/lab.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { describeVersion } from "../../support/castle-version.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { writeFileAtomic } from "../../support/write-file.ts";
import { readFailure } from "./failure-record.ts";
import type { ReportStep } from "../../formats/home/failure-record.ts";
import { listNames, listSecrets, listStrings } from "./private-values.ts";
import { maskSecrets, replaceNames } from "./redact.ts";

const CONSOLE_LINES = 40;
const MAX_CONSOLES = 3;
const QUERY_TIMEOUT_MS = 10_000;

export interface ReportFile {
  readonly path: string;
  /** The user has agreed to replace it. */
  readonly exists: boolean;
}

/** Checks the file before any work is done, and asks if it exists. @throws CastleError command/usage */
export async function approveReportFile({ cwd, ask }: HostContext, file: string): Promise<ReportFile> {
  const path = resolve(cwd, file);
  await access(`${dirname(path)}/`, constants.W_OK).catch(() =>
    refuse(`Cannot create a file in ${dirname(path)}`),
  );
  const found = await lstat(path).catch(() => undefined);
  if (found !== undefined && !(found.isFile() && (await ask?.(`Overwrite ${file}?`)) === true))
    refuse(`${file} already exists and was not overwritten`);
  return { path, exists: found !== undefined };
}

function refuse(message: string): never {
  throw new CastleError("command/usage", { message, hint: "give --report another file" });
}

/**
 * Writes a bug report in Markdown, with mode 0600. It reads Proxmox and the consoles now, so call it before machines are
 * deleted. What cannot be read is reported as unknown.
 * @param steps instead of those of the last failed command, which is left out unless one of them has failed
 * @returns whether the report has a failed command
 */
export async function writeReport(
  context: CastleContext,
  file: ReportFile,
  steps?: readonly ReportStep[],
): Promise<boolean> {
  const { castle } = context;
  const hasPassed = steps?.every(({ result }) => result !== "failed") === true;
  const failure = hasPassed ? undefined : await readFailure(context);
  const explain = (error: unknown) => {
    context.signal.throwIfAborted();
    return `unknown: ${error instanceof Error ? error.message : String(error)}`;
  };
  const query = () => ({ ...context, signal: abortAfter(context.signal, QUERY_TIMEOUT_MS) });
  const named = castle.nodes.filter(({ name }) => new RegExp(`${name}\\b`).test(failure?.summary ?? ""));
  const nodes = hasPassed ? [] : named.length > 0 ? named.slice(0, MAX_CONSOLES) : castle.nodes.slice(0, 1);
  const [stored, proxmox, consoles] = await Promise.all([
    readAllSecrets(openSecretStore(context)).catch(explain),
    describeProxmox(query()).catch((error: unknown) => ({
      hosts: [],
      lines: [`Proxmox VE ${explain(error)}`],
    })),
    Promise.all(nodes.map((node) => readConsole(query(), node).catch(explain))),
  ]);
  const isIncomplete = typeof stored === "string";
  const secrets = listSecrets(context, isIncomplete ? [] : Object.values(stored));
  const mask = (text: string) => maskSecrets(text, secrets);
  const block = (text: string) => `\`\`\`text\n${mask(text).replaceAll("```", "'''")}\n\`\`\``;
  // Unlike castle's own messages, the output of other systems may have any secret.
  const foreign = (text: string) =>
    block(isIncomplete ? `Left out: the secrets to mask are ${stored}` : text);
  const cell = (text = "") => mask(text).replaceAll("\n", " ").replaceAll(/[|<]/g, String.raw`\$&`);
  const rows = (steps ?? failure?.steps ?? []).map(
    ({ name, result, seconds, note }) =>
      `| ${cell(name)} | ${result} | ${seconds.toFixed(1)} | ${isIncomplete ? "" : cell(note)} |`,
  );
  const sections = [
    ["Environment", block([...describeCluster(context), ...proxmox.lines].join("\n"))],
    [
      "Steps",
      rows.length > 0 && ["| Step | Result | Seconds | Note |", "|---|---|---|---|", ...rows].join("\n"),
    ],
    ["Failed command", !hasPassed && block(failure?.summary ?? "No failed command is recorded")],
    [
      "Its last failed requests, including any that it handled",
      failure?.requests[0] && foreign(failure.requests.join("\n")),
    ],
    ...nodes.map(({ name }, index) => [`Last console lines of ${name}`, foreign(consoles[index] ?? "")]),
  ].flatMap(([title, body]) => (typeof body === "string" ? `## ${title}\n\n${body}\n` : []));
  const intro =
    "# castle report\n\nSecrets are masked. Host names, addresses, and user names are replaced.\n";
  const text = `${intro}\n${replaceNames(sections.join("\n"), listNames(context, proxmox.hosts))}`;
  await (file.exists
    ? writeFileAtomic(file.path, text)
    : writeFile(file.path, text, { flag: "wx", mode: 0o600 }));
  return failure !== undefined;
}

function describeCluster({ castle: { talos, kubernetes, hypervisor, network, nodes } }: CastleContext) {
  return [
    `castle ${describeVersion()}, Node.js ${versions.node}, ${type()} ${release()} ${arch()}`,
    `Configured: Talos ${talos.version}, Kubernetes ${kubernetes.version}, ${network.cni}, hypervisor ${hypervisor.kind}`,
    `Network ${network.cidr}, gateway ${network.gateway}, VIP ${network.vip ?? "none"}`,
    ...nodes.map(
      ({ name, role, address, host, vmid, cores, memory, metal }) =>
        `${name}: ${role} at ${address}, ${metal ? "physical" : `VM ${vmid} on ${host}, ${cores} cores, ${memory} MiB`}`,
    ),
  ];
}

async function describeProxmox(context: CastleContext) {
  const found = await (await (await requireInfrastructure(context)).provider()).describe?.(context);
  if (found === undefined) return { hosts: [], lines: [] };
  const used = listStrings(context.castle).flatMap(([key, name]) => (/datastore$/i.test(key) ? name : []));
  const storages = [...new Set(used)].map(
    (name) => `Storage ${name}: ${found.storageTypes.get(name) ?? "unknown"}`,
  );
  return {
    hosts: found.hosts,
    lines: [`Proxmox VE ${found.version}, hosts: ${found.hosts.length}`, ...storages],
  };
}

/** Proxmox keeps no console log, but Talos serves the kernel's log, which is what its console shows. */
async function readConsole(context: CastleContext, node: CastleNode): Promise<string> {
  const { castle, signal } = context;
  const lab = node.metal === undefined ? getLab(castle)?.lab : undefined;
  if (lab !== undefined) {
    const text = await consoleSinceBoot(machineNames(labFoldersFor(context, lab), node.vmid).console);
    return (
      text.trim().split("\n").slice(-CONSOLE_LINES).join("\n") || "unknown: the lab has no readable log of it"
    );
  }
  const credentials = readCredentials(
    await requireSecret({ castle, store: openSecretStore(context) }, "talosconfig"),
  );
  const clients = new NodeClients({ infrastructure: await requireInfrastructure(context) }, credentials);
  const read = (client: TalosClient) =>
    logLines(client, "kernel", { tail: CONSOLE_LINES, signal }).finally(() => client.close());
  // A node that never got its configuration serves the log in maintenance mode, without credentials.
  const unconfigured = new TalosClient({ endpoint: await clients.endpoint(node), name: node.name });
  const lines = await read(await clients.trusted(node)).catch((error: unknown) =>
    read(unconfigured).catch(() => Promise.reject(error)),
  );
  return lines.join("\n");
}

import { chmod, mkdir, readdir, readFile } from "node:fs/promises";
import { join, resolve } from "node:path";
import { stringify } from "yaml";
import { locateBootImage } from "../../clients/talos/schematic.ts";
import type { CastleContext } from "../../cluster/context/context.ts";
import { checkSecrets, HYPERVISOR_TIMEOUT_MS } from "../../cluster/secrets/current-secrets.ts";
import { findInfrastructure, requireInfrastructure } from "../../cluster/hypervisor/infrastructure.ts";
import { openCastleParts, provideManifests } from "../../cluster/tools/parts.ts";
import { readGivenWebhook, resolveManifestFolders } from "../../cluster/config/platform-inputs.ts";
import { findTalosctl } from "../../cluster/tools/programs.ts";
import { openSecretStore } from "../../cluster/secrets/secret-store.ts";
import { assertConfigsValid } from "../../cluster/config/validate-configs.ts";
import { lanTalosconfig } from "../../cluster/infrastructure/client-config.ts";
import { castleHome } from "../../cluster/infrastructure/home.ts";
import type { Infrastructure } from "../../cluster/infrastructure/infrastructure.ts";
import { askProviders } from "../../cluster/infrastructure/providers.ts";
import { createProxmoxInfrastructure } from "../../cluster/infrastructure/proxmox.ts";
import { renderIdentity } from "../../cluster/node/identity.ts";
import { assertSecretsExist } from "../../cluster/node/preconditions.ts";
import { readGitAccess } from "../../cluster/platform/gitops/git-access.ts";
import { addWebhookService, renderManifests } from "../../cluster/platform/gitops/manifests.ts";
import { renderBootstrap } from "../../cluster/platform/pod-network/render.ts";
import { loadAgent } from "../../cluster/volumes/agent-bundle.ts";
import { buildStorageObjects, NAMESPACE_OBJECT } from "../../cluster/volumes/storage-class.ts";
import type { Castle } from "../../spec/castle.ts";
import { listPhysical, listVirtual } from "../../spec/metal.ts";
import { hasAssumedTemplates } from "../../spec/values.ts";
import { listStorageNodes } from "../../spec/workload-nodes.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { ignoreCode } from "../../support/errors/failure.ts";
import { exists } from "../../support/exists.ts";
import { ignoreInGit } from "../../support/git-ignore.ts";
import { interruptible } from "../../support/interruptible.ts";
import { Secret } from "../../support/secret.ts";
import { writeFileAtomic } from "../../support/write-file.ts";

export interface RenderResult {
  readonly folder: string;
  readonly files: readonly string[];
}

/**
 * Writes the input of `castle up` for Terraform, Talos, and Flux to a folder.
 * @throws CastleError lab/not-running: the endpoint of a lab changes with each start
 */
export async function render(context: CastleContext, to: string): Promise<RenderResult> {
  const { castle, cwd, signal } = context;
  const infrastructure = await findRenderInfrastructure(context);
  await assertConfigsValid(context);
  await checkSecrets(context, { needsNoNodes: true });
  const home = await castleHome(context.folder, castle.name);
  const store = openSecretStore(context);
  const isNew = (await store.get("talos-secrets")) === undefined;
  if (isNew) await assertNotLost(context, home.talosconfig);
  const { configs } = await renderIdentity({
    castle,
    // Later commands assume that the nodes run the files in home.talos.
    home: hasAssumedTemplates(castle) ? { ...home, talos: join(home.talos, "assumed") } : home,
    infrastructure,
    store,
    programs: { talosctl: await findTalosctl(context, castle) },
    signal,
  });
  const message = `Created the secrets of cluster ${castle.name} in ${store.description}`;
  if (isNew) context.report({ type: "warning", message, hint: "keep them: castle up uses the same ones" });
  const folder = resolve(cwd, to);
  const machineFiles = new Map(
    await askProviders({ castle, infrastructure, signal }, async ({ manager }, own) => [
      ...(manager === undefined || own.castle.nodes.length === 0 ? [] : manager.render(own.castle)),
    ]),
  );
  const contents = new Map<string, string | Uint8Array>([
    ...machineFiles,
    ...[...configs.nodes].map(([name, config]) => [`${name}.yaml`, config.reveal()] as const),
    ["talosconfig", lanTalosconfig(castle, configs.talosconfig).reveal()],
    ["README.md", renderReadme(castle, machineFiles.has("endpoint.pem"))],
    ...renderBootstrap(castle).files,
    ...(await renderStorageFiles(castle)),
    ...(await renderPlatformFiles(context, infrastructure)),
  ]);
  await prepareFolder(folder, [...contents.keys()]);
  await Promise.all([...contents].map(([name, content]) => writeFileAtomic(join(folder, name), content)));
  return { folder, files: [...contents.keys()] };
}

/**
 * New secrets would hide that the store of an existing cluster is missing, and overwrite the configurations in its home.
 * @throws CastleError lifecycle/secrets-lost
 */
async function assertNotLost(context: CastleContext, talosconfig: string): Promise<void> {
  const { castle } = context;
  const store = openSecretStore(context);
  const infrastructure = await requireInfrastructure(context);
  const signal = abortAfter(context.signal, HYPERVISOR_TIMEOUT_MS);
  const virtual = { ...castle, nodes: listVirtual(castle) };
  try {
    await interruptible(signal, assertSecretsExist({ castle: virtual, infrastructure, store, signal }));
    if (listPhysical(castle).length === 0) return;
  } catch (error) {
    const isUnknown = error instanceof CastleError && error.code !== "lifecycle/secrets-lost";
    if (!isUnknown || context.signal.aborted) throw error;
  }
  if (!(await exists(talosconfig))) return;
  throw new CastleError("lifecycle/secrets-lost", {
    message: `${talosconfig} shows that cluster ${castle.name} was created, but ${store.description} does not contain its secrets`,
    hint: "run castle secrets recover. If that cluster no longer exists, rename the talosconfig",
  });
}

/** Keeps the secrets out of Git. @throws CastleError command/usage if a file that castle did not write is in the way */
async function prepareFolder(folder: string, names: readonly string[]): Promise<void> {
  await mkdir(folder, { recursive: true, mode: 0o700 });
  const readme = await readFile(join(folder, "README.md"), "utf8").catch(() => "");
  const isRendered = /^# \S+ \S+, rendered\n/.test(readme);
  const present = await Promise.all(names.map((name) => exists(join(folder, name))));
  const taken = isRendered ? [] : names.filter((_, index) => present[index]);
  if (taken.length > 0) {
    throw new CastleError("command/usage", {
      message: `castle render would overwrite ${taken.slice(0, 5).join(", ")} in ${folder}; nothing was written`,
      hint: "choose an empty or new folder: castle render --to rendered",
    });
  }
  if (isRendered || (await readdir(folder)).length === 0) await chmod(folder, 0o700);
  const secrets = names.filter((name) => name === "talosconfig" || /^(?!gitops\/).*\.yaml$/.test(name));
  await ignoreInGit(
    folder,
    secrets.map((name) => `/${name}`),
  );
}

async function renderStorageFiles(castle: Castle): Promise<readonly (readonly [string, string])[]> {
  const nodes = listStorageNodes(castle);
  if (nodes.length === 0) return [];
  const objects = [NAMESPACE_OBJECT, ...buildStorageObjects(nodes, await loadAgent("binder"))];
  const documents = objects.map((object) =>
    stringify(object, { compat: "yaml-1.1", aliasDuplicateObjects: false }),
  );
  const note = "# For reference. The provisioner starts only after castle up has looked for existing data.\n";
  return [["storage/manifests.yaml", note + documents.join("---\n")]];
}

/** The files that `castle up` commits. None for a lab that never had a platform, because its addresses are unknown. */
async function renderPlatformFiles(
  context: CastleContext,
  infrastructure: Infrastructure,
): Promise<readonly (readonly [string, Uint8Array])[]> {
  const { castle } = context;
  if (castle.gitops === undefined) return [];
  const platform = await infrastructure.platform().catch(ignoreCode("lifecycle/not-raised"));
  if (platform === undefined) return [];
  const store = openSecretStore(context);
  const { secret } = await readGitAccess({ store }, platform);
  await provideManifests(context);
  const manifests = await resolveManifestFolders(openCastleParts(context, castle), castle);
  const resolved = await addWebhookService({ castle, store }, readGivenWebhook(context));
  const { folder } = await renderManifests(resolved, manifests, platform, secret !== undefined);
  return [
    ...[...folder.files].map(([path, content]) => [`${folder.path}/${path}`, content] as const),
    ...folder.scaffolds,
  ].map(([path, content]) => [join("gitops", path), content]);
}

/** Rendering needs no token. */
async function findRenderInfrastructure(context: CastleContext): Promise<Infrastructure> {
  const { castle } = context;
  const { hypervisor } = castle;
  if (hypervisor.kind !== "lab") {
    return createProxmoxInfrastructure(castle, hypervisor, () => new Secret(""));
  }
  const infrastructure = await findInfrastructure(context);
  if (infrastructure !== undefined) return infrastructure;
  throw new CastleError("lab/not-running", {
    message: `Lab ${hypervisor.lab} is not up, and its endpoint is only known while it runs`,
    hint: `castle lab up ${hypervisor.lab}`,
  });
}

function renderReadme(castle: Castle, certificate: boolean): string {
  const [first] = castle.nodes;
  const lines = castle.nodes.map(
    ({ name, address }) => `    talosctl apply-config --insecure --nodes ${address} --file ${name}.yaml`,
  );
  const network = renderBootstrap(castle).commands.map((command) => `    ${command}\n`);
  const physical = listPhysical(castle).map(
    (
      node,
    ) => `\n${node.name} is a physical machine. Boot it from ${locateBootImage(castle, node)}. In ${node.name}.yaml, check
machine.install.disk, which Talos erases without asking, and select one network card if the machine has several.\n`,
  );
  const terraform = `    export PROXMOX_VE_API_TOKEN='USER@REALM!NAME=SECRET'
${certificate ? '    export SSL_CERT_FILE="$PWD/endpoint.pem"\n' : ""}    terraform init && terraform apply
`;
  const hasVms = physical.length < castle.nodes.length;
  return `# Cluster ${castle.name}, rendered

The input of \`castle up\` for ${hasVms ? "Terraform and " : ""}the nodes. The YAML files and talosconfig contain secrets.
${physical.join("")}
${hasVms ? terraform : ""}${lines.join("\n")}
    export TALOSCONFIG="$PWD/talosconfig"
    talosctl bootstrap --nodes ${first?.address ?? ""}
    talosctl kubeconfig --nodes ${first?.address ?? ""}
${network.join("")}`;
}

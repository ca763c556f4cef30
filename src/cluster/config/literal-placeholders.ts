import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { ignoreFailure } from "../../support/errors/failure.ts";
import { Nodes } from "../../clients/kubernetes/model/core.ts";
import { list } from "../../clients/kubernetes/model/read.ts";
import { homeOf } from "../../formats/home/paths.ts";
import { queryRunningCluster } from "../infrastructure/cluster-access.ts";
import { NodeClients } from "../infrastructure/node-clients.ts";
import type { SecretName } from "../../formats/secrets/names.ts";
import type { SecretStore } from "../../clients/secrets/store.ts";
import type { CastleNode } from "../../spec/castle.ts";
import type { Literals, Template } from "../../spec/references.ts";
import { listPlaceholders, listTemplates, parsePlaceholder, removeEscapes } from "../../spec/values.ts";
import { abortAfter } from "../../support/abort-after.ts";
import { decodeText } from "../../support/decode-text.ts";
import type { Secret } from "../../support/secret.ts";
import { activeConfig } from "../../clients/talos/active-config.ts";
import { splitDocuments } from "../../clients/talos/config-text.ts";
import { readCredentials } from "../../clients/talos/talosconfig.ts";
import type { CastleContext } from "../context/context.ts";
import { findInfrastructure } from "../hypervisor/infrastructure.ts";
import { readLiterals } from "../../clients/secrets/values.ts";
import { listLeaves } from "../../spec/config-tree.ts";
import { predatesValues } from "../../formats/secrets/literal-placeholders.ts";
import type { FileFallback } from "./referenced-files.ts";

/** Milliseconds for nodes that may be off. */
const ANSWER_TIMEOUT_MS = 2_000;

type Backup = Omit<FileFallback, "keys">;

/** The strings in the configuration of each node that may exist, by its name. Undefined: they are not known. */
type NodeStrings = ReadonlyMap<string, ReadonlySet<string> | undefined>;

/**
 * Before 0.4.0, castle sent ${NAME} and $${NAME} to the nodes as written. Finds the strings that must stay that way.
 * Changes nothing.
 * @returns undefined if every string needs a stored value, which only later releases support
 */
export async function findLiterals(
  context: CastleContext,
  store: SecretStore,
  backup: Backup | undefined,
): Promise<Literals | undefined> {
  const get = async (name: SecretName) =>
    (await store.get(name).catch(ignoreFailure)) ?? backup?.secrets.get(name);
  const ids = await readLiterals({ get });
  if (ids !== undefined) return { ids, assumed: [] };
  const templates: Template[] = [];
  for (const template of listTemplates(context.castle)) {
    const values = listPlaceholders(template).flatMap((found) => parsePlaceholder(found) ?? []);
    const stored = await Promise.all(values.map(({ name }) => get(`value-${name}`)));
    if (values.every(({ isVariable }, index) => isVariable && stored[index] === undefined))
      templates.push(template);
  }
  if (templates.length === 0) return undefined;
  const talosconfig = await get("talosconfig");
  // A store that cannot be read does not show that the cluster is new.
  if (talosconfig === undefined && (await store.list().catch(ignoreFailure)) !== undefined)
    return { ids: [], assumed: [] };
  const { literal, unknown } = compareWithNodes(
    context,
    templates,
    await readNodeStrings(context, store, talosconfig),
  );
  const isOlder = literal.length > 0 || (backup !== undefined && isOlderBackup(context, backup, unknown));
  return {
    ids: listIds(isOlder ? [...literal, ...unknown] : literal),
    assumed: listIds(unknown),
    lacksStore: talosconfig === undefined,
  };
}

function listIds(templates: readonly Template[]): readonly string[] {
  return templates.map(({ id }) => id).toSorted();
}

function compareWithNodes({ castle }: CastleContext, templates: readonly Template[], strings: NodeStrings) {
  const selectStrings = ({ id }: Template) =>
    castle.nodes
      .filter((node) => listTemplates({ ...castle, nodes: [node] }).some((one) => one.id === id))
      .flatMap(({ name }) => (strings.has(name) ? [strings.get(name)] : []));
  const unknown = templates.filter((template) => {
    const found = selectStrings(template);
    return found.length > 0 && found.every((own) => own === undefined);
  });
  const running = templates.filter((one) => selectStrings(one).some((own) => own?.has(one.text.reveal())));
  // A node also has ${NAME} if a later release has made it from $${NAME}.
  const unescaped = new Set(
    templates
      .filter((one) => !running.includes(one) && !unknown.includes(one))
      .flatMap((one) => (removeEscapes(one) === one.text.reveal() ? [] : removeEscapes(one))),
  );
  return { literal: running.filter(({ text }) => !unescaped.has(text.reveal())), unknown };
}

function isOlderBackup({ castle }: CastleContext, backup: Backup, templates: readonly Template[]): boolean {
  const files = [...(castle.files?.keys() ?? [])].map((name) => backup.read(name) ?? new Uint8Array());
  return predatesValues(
    [...backup.secrets.keys()],
    [backup.spec, ...files.map(decodeText)],
    templates.flatMap(listPlaceholders),
  );
}

/** For a node that does not respond, they come from the configuration that this checkout rendered last. */
async function readNodeStrings(
  context: CastleContext,
  store: SecretStore,
  talosconfig: Secret | undefined,
): Promise<NodeStrings> {
  const { castle, folder } = context;
  const live = talosconfig && (await queryNodes(context, store, talosconfig).catch(ignoreFailure));
  const strings = new Map<string, ReadonlySet<string> | undefined>();
  for (const [index, { name }] of castle.nodes.entries()) {
    const rendered = join(homeOf(folder, castle.name).talos, `${name}.yaml`);
    const config = live?.configs[index] ?? (await readFile(rendered, "utf8").catch(() => undefined));
    if (config !== undefined) strings.set(name, listStrings(config));
    else if (live?.registered?.includes(name) !== false) strings.set(name, undefined);
  }
  return strings;
}

function listStrings(config: string): ReadonlySet<string> {
  const texts = listLeaves(splitDocuments(config)).map(({ value }) => String(value));
  // Talos encodes the braces in a URL.
  return new Set([...texts, ...texts.map((text) => text.replaceAll("%7B", "{").replaceAll("%7D", "}"))]);
}

async function queryNodes(context: CastleContext, store: SecretStore, talosconfig: Secret) {
  const { castle, signal } = context;
  const infrastructure = await findInfrastructure(context);
  if (infrastructure === undefined) return undefined;
  const clients = new NodeClients({ infrastructure }, readCredentials(talosconfig));
  const read = async (node: CastleNode) =>
    activeConfig(await clients.trusted(node), { signal, deadline: ANSWER_TIMEOUT_MS });
  const [configs, nodes] = await Promise.all([
    Promise.all(castle.nodes.map((node) => read(node).catch(ignoreFailure))),
    queryRunningCluster({ infrastructure, store, signal }, (api) =>
      list(api, Nodes, { signal: abortAfter(signal, ANSWER_TIMEOUT_MS) }),
    ).catch(ignoreFailure),
  ]).finally(() => clients.close());
  return { configs, registered: nodes?.map(({ metadata }) => metadata.name) };
}

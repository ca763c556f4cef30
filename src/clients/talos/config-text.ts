import {
  type CreateNodeOptions,
  Document,
  parseAllDocuments,
  type SchemaOptions,
  type ToStringOptions,
  visit,
} from "yaml";
import type { MachinePatch } from "../../spec/castle.ts";
import { getAt, getList, isMapping, omitAt, setAt } from "../../spec/config-tree.ts";
import { API_PORT } from "../../spec/control-planes.ts";
import { INTERFACES } from "../../spec/patch-links.ts";
import { minorOf } from "../../spec/versions.ts";
import { Secret } from "../../support/secret.ts";
import { listExtraArgs } from "./install-config.ts";
import { NOEXEC_MINOR, STORAGE_VOLUME } from "./volumes.ts";

export function splitDocuments(config: string): readonly MachinePatch[] {
  return parseAllDocuments(config, { uniqueKeys: false })
    .map((document): unknown => document.toJS())
    .filter(isMapping);
}

/** JSON is valid YAML, and its strings cannot be mistaken for numbers. */
export function joinDocuments(documents: readonly MachinePatch[]): Secret {
  return new Secret(documents.map((document) => JSON.stringify(document)).join("\n---\n"));
}

/** Go reads some unquoted words as YAML 1.1 does. */
const YAML_OPTIONS = { compat: "yaml-1.1", indent: 4, lineWidth: 0, aliasDuplicateObjects: false } as const;

/** Like `joinDocuments`, for a configuration that people read. */
export function formatDocuments(documents: readonly MachinePatch[]): Secret {
  return new Secret(documents.map((document) => formatYaml(document, YAML_OPTIONS)).join("---\n"));
}

/**
 * Keeps every byte of every string. The library's folded and multi-line quoted forms alter lines that have only spaces,
 * and its blocks alter text that starts with white space.
 */
export function formatYaml(
  value: unknown,
  options: CreateNodeOptions & SchemaOptions & ToStringOptions = {},
): string {
  const document = new Document(value, options);
  visit(document, {
    Scalar(_key, scalar) {
      if (typeof scalar.value === "string" && /^\s/.test(scalar.value)) scalar.type = "QUOTE_DOUBLE";
    },
  });
  return document.toString({ ...options, lineWidth: 0, doubleQuotedAsJSON: true });
}

/** A certificate or a key, as Talos stores it. Empty for any other value. */
export function decodePem(value: unknown): string {
  return typeof value === "string" ? Buffer.from(value, "base64").toString() : "";
}

/** Removes the VIP from a machine configuration. */
export function withoutVip(config: string): Secret {
  return joinDocuments(
    splitDocuments(config)
      .filter(({ kind }) => kind !== "Layer2VIPConfig")
      .map((document) => {
        const cards = getList(document, INTERFACES)
          .filter(isMapping)
          .map((card) => omitAt(card, "vip"));
        return cards.length === 0 ? document : setAt(document, INTERFACES, cards);
      }),
  );
}

/** The document with which volumes stay executable in this Talos. */
export function keepVolumesExecutable(document: MachinePatch, talos: string): MachinePatch {
  const isVolume = document["kind"] === STORAGE_VOLUME.kind && document["name"] === STORAGE_VOLUME.name;
  const isDue = isVolume && minorOf(talos) >= NOEXEC_MINOR && getAt(document, "mount.secure") === undefined;
  return isDue ? setAt(document, "mount.secure", false) : document;
}

/** Whether the configuration has kernel arguments for the legacy boot loader that `talos.kernelArgs` lacks. */
export function ignoresKernelArgs(config: string, kernelArgs: readonly string[]): boolean {
  return splitDocuments(config).some(
    (document) =>
      listExtraArgs(document, kernelArgs).length > 0 &&
      getAt(document, "machine.install.grubUseUKICmdline") !== true,
  );
}

/** The local API server, as static pods reach it. */
export const OWN_API_SERVER = `https://127.0.0.1:${API_PORT}`;

/** Whether the controller manager and scheduler in this configuration use the local API server. */
export function callOwnApiServer(config: string): boolean {
  return splitDocuments(config).some((document) =>
    ["controllerManager", "scheduler"].every(
      (name) => getAt(document, `cluster.${name}.extraArgs.master`) === OWN_API_SERVER,
    ),
  );
}

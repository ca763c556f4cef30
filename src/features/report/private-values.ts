import { hostname } from "node:os";
import { parseAllDocuments } from "yaml";
import type { CastleContext } from "../../cluster/context/context.ts";
import { SECRET_NAME } from "../../support/quote.ts";
import { Secret } from "../../support/secret.ts";
import { tryCall } from "../../support/try-call.ts";
import { classifyName } from "../adopt/credential-names.ts";

type Entry = readonly [key: string, value: string];

/** Every string in a tree, with its key. That of a Secret is "secret". */
export function listStrings(tree: unknown, key = ""): readonly Entry[] {
  if (typeof tree === "string") return [[key, tree]];
  if (tree instanceof Secret) return [["secret", tree.reveal()]];
  if (typeof tree !== "object" || tree === null) return [];
  return Object.entries(tree).flatMap(([name, value]) =>
    listStrings(value, Array.isArray(tree) ? key : name),
  );
}

function listYamlStrings(text: Secret | undefined): readonly Entry[] {
  return listStrings(
    tryCall(() => parseAllDocuments(text?.reveal() ?? "").map((one): unknown => one.toJS())),
  );
}

/** The secrets in the store's values, the environment, castle.yaml, and its encrypted files. */
export function listSecrets(
  { castle, env }: CastleContext,
  stored: readonly (Secret | undefined)[],
): readonly string[] {
  const encrypted = [...(castle.files?.values() ?? [])].flatMap((file) => (file.encrypted ? file.text : []));
  const named = [...listStrings([castle, stored, encrypted]), ...stored.flatMap(listYamlStrings)];
  return [
    ...named.filter(([key]) => classifyName(key) === "sensitive"),
    ...encrypted.flatMap(listYamlStrings),
    ...listStrings(env).filter(([name]) => SECRET_NAME.test(name) && !name.endsWith("PWD")),
  ].flatMap(([, value]) => [
    value,
    Buffer.from(value).toString("base64"),
    /![^=]+=([\w-]+)/.exec(value)?.[1] ?? "",
  ]);
}

const ADDRESS_KEY = /^(?:hosts?|hostname|endpoint|dns|ntp|zones|repository|registry|image|url|to|email)$/;

/** The names that no pattern finds, each with the prefix of its placeholder. @param hosts all hosts of Proxmox */
export function listNames(
  { castle, env, folder }: CastleContext,
  hosts: readonly string[],
): readonly Entry[] {
  const label = (kind: string, names: readonly (string | undefined)[]) =>
    names.flatMap((name): readonly Entry[] => (name === undefined ? [] : [[name, kind]]));
  // The user and the host of an address, and the owner of a repository.
  const words = listStrings(castle)
    .filter(([key, value]) => ADDRESS_KEY.test(key) && (key !== "to" || value.includes("://")))
    .flatMap(([, value]) =>
      value.replace(/^\w+:\/\/|:\d+\b/g, "").split(/[/:@]/, value.includes("@") ? 3 : 2),
    )
    .filter((word) => !/^[\d.]*$/.test(word));
  const token = /([^\s"'=]+)@(.+?)!(.+?)=/.exec(env["PROXMOX_VE_API_TOKEN"] ?? "")?.slice(1) ?? [];
  return [
    ...label("name", [...words.filter((word) => !word.includes(".")), castle.name]),
    ...label("host", [...words.filter((word) => word.includes(".")), ...castle.hypervisor.hosts, ...hosts]),
    ...label("host", [hostname(), hostname().split(".")[0]]),
    ...label(
      "node",
      castle.nodes.map(({ name }) => name),
    ),
    ...label("user", [...token, env["USER"], env["LOGNAME"], env["SUDO_USER"]]),
    ...label("folder", [env["HOME"], folder]),
  ];
}

import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { resolvePaths } from "../../cluster/context/context.ts";
import { CastleError } from "../../support/errors/castle-error.ts";
import { draftSpec, readProxmoxToken } from "../../clients/machines/providers.ts";
import { formatFaults } from "../../spec/fault-text.ts";
import { SCHEMA_FILE } from "../../spec/json-schema.ts";
import { parseSpec } from "../../spec/parse.ts";
import { renderTemplate } from "../../spec/template.ts";
import { exists } from "../../support/exists.ts";
import { createCommand } from "../output.ts";
import type { InitFlags } from "./init-flags.ts";
import type { Context } from "../context.ts";
import { parseEndpoint, parseGateway, readTrust } from "./init-flags.ts";

/** @throws CastleError spec/exists, spec/invalid, command/usage, infra/… */
export const writeSpec = createCommand(async (context, flags: InitFlags) => {
  const { file, name, proxmox, endpoint } = flags;
  const path = resolve(context.cwd, file);
  const template = renderTemplate(name, proxmox ? "proxmox" : "lab");
  const parsed = parseSpec(template, file);
  if ("faults" in parsed) {
    throw new CastleError("spec/invalid", {
      message: formatFaults(parsed.faults, template),
      hint: "choose another --name",
      details: { faults: parsed.faults },
    });
  }
  if (await exists(path)) throw existsError(file);
  if (endpoint === undefined && [flags.ca, flags.insecure, flags.bridge, flags.gateway].some(Boolean)) {
    throw new CastleError("command/usage", {
      message: "--ca, --insecure, --bridge and --gateway need --endpoint",
      hint: "add --endpoint with the address of a Proxmox host",
    });
  }
  const { text, summary } =
    endpoint === undefined
      ? { text: template, summary: [] }
      : await readRack(context, { ...flags, name: parsed.castle.name }, endpoint);
  const schema = pathToFileURL(join(resolvePaths(context).installation, SCHEMA_FILE)).href;
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, `# yaml-language-server: $schema=${schema}\n${text}`, { flag: "wx" }).catch(
    (error: NodeJS.ErrnoException) => {
      throw error.code === "EEXIST" ? existsError(file) : error;
    },
  );
  return {
    kind: "SpecWritten",
    data: { file: path },
    text: [
      ...summary,
      `Wrote ${file}. Next: castle ${endpoint === undefined ? "validate" : "plan"}, castle up`,
    ].join("\n"),
  };
});

function existsError(file: string): CastleError {
  return new CastleError("spec/exists", {
    message: `${file} already exists and was not overwritten`,
    hint: "castle validate checks it; use -f FILE to write a different file",
  });
}

async function readRack(context: Context, flags: InitFlags, endpoint: string) {
  const { cwd, signal, report } = context;
  const { name, bridge, file } = flags;
  const gateway = flags.gateway === undefined ? undefined : parseGateway(flags.gateway);
  const access = {
    endpoint: parseEndpoint(endpoint),
    trust: await readTrust(cwd, flags),
    token: readProxmoxToken(context),
  };
  return draftSpec(access, { name, file, bridge, gateway, report, signal });
}

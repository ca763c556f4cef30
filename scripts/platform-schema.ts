import { readFileSync, readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseAllDocuments } from "yaml";
import { z } from "zod";
import { DefinitionSpec, compileDefinitions } from "../src/manifests/read/schema/compile.ts";
import { OPTIONAL_CONTROLLERS } from "../src/spec/castle.ts";
import { downloadModule } from "./go-module.ts";
import { CRD_FOLDER, FLUX_RELEASE, listPinnedModules } from "./platform-modules.ts";

// Generates src/manifests/read/schema/platform.json from the CRDs of the pinned modules. Run it after updating a component:
//   npx tsx scripts/platform-schema.ts

const fluxPins = readFileSync(join(downloadModule(FLUX_RELEASE), "go.mod"), "utf8");
const optional = OPTIONAL_CONTROLLERS.map((name) => ({
  id: `github.com/fluxcd/${name}@${new RegExp(`/${name}/api (\\S+)`).exec(fluxPins)?.[1]}`,
  folder: CRD_FOLDER,
}));
const modules = [...(await listPinnedModules()), ...optional].map(({ id, folder }) => ({
  id,
  specs: readDefinitions(join(downloadModule(id), folder)),
}));
const groups = new Map(modules.flatMap(({ id, specs }) => specs.map(({ group }) => [group, id] as const)));
const sources = modules.flatMap(({ id, specs }) =>
  specs.map(({ group, names }) => [groups.get(group) === id ? group : `${group} ${names.kind}`, id] as const),
);
const document = {
  sources: { flux: FLUX_RELEASE, ...Object.fromEntries(sources) },
  ...compileDefinitions(modules.flatMap(({ specs }) => specs)),
};
const tables = Object.entries(document).map(([name, table]) => {
  const lines = Object.entries(table).map((entry) => entry.map((part) => JSON.stringify(part)).join(":"));
  return `"${name}":{\n${lines.join(",\n")}\n}`;
});
writeFileSync(
  new URL("../src/manifests/read/schema/platform.json", import.meta.url),
  `{${tables.join(",\n")}}\n`,
);

function readDefinitions(folder: string): DefinitionSpec[] {
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((file) => file.endsWith(".yaml"))
    .toSorted()
    .flatMap((file) => [...parseAllDocuments(readFileSync(join(folder, file), "utf8"))])
    .filter((one) => one.get("kind") === "CustomResourceDefinition")
    .map((one) => z.object({ spec: DefinitionSpec }).parse(one.toJS()).spec);
}

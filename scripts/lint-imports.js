// A plugin for oxlint that enforces the order of imports and who reads the environment, from two tables of the docs,
// and that types are declared.
import { readFileSync } from "node:fs";
import { dirname, join, relative, sep } from "node:path";
import { fileURLToPath } from "node:url";

const root = fileURLToPath(new URL("..", import.meta.url));
const page = readFileSync(join(root, "docs", "contributing", "architecture.md"), "utf8");

/** Each row of the layout table: a folder of `src`, and its subfolders if their order is fixed too. */
const LAYOUT = [...page.matchAll(/^\| `([a-z]+)` \|[^|]*\|([^|]*)\|$/gm)].map(([, name, inner]) => ({
  name,
  subfolders: [...inner.matchAll(/`([a-z/]+)`/g)].map(([, subfolder]) => subfolder),
}));
/** For example `src/cli/`, …, `src/features/dashboard/`, `src/features/diff/`, …, `src/support/`. */
export const ORDER = LAYOUT.flatMap(({ name, subfolders }) =>
  subfolders.length === 0 ? `src/${name}/` : subfolders.map((subfolder) => `src/${name}/${subfolder}/`),
);
/** They open a run on the cluster, while `cli` only parses flags and prints. */
const CHANGE_RUNNERS = new Set(["src/cluster/change/run-change.ts", "src/cluster/change/change-castle.ts"]);

/** A nested folder, such as `src/cluster/backup/files/`, is listed after its parent and has a rank of its own. */
const findRank = (path) => ORDER.findLastIndex((folder) => path.startsWith(folder));

/** Why `file` must not import `target`; undefined: it may. Both are relative to the repository. */
export function checkImport(file, target) {
  const provider = /^src\/clients\/machines\/[^/]+\//.exec(target)?.[0];
  if (provider !== undefined && !file.startsWith(provider) && file !== "src/clients/machines/providers.ts")
    return `Only src/clients/machines/providers.ts imports ${provider}; use MachineProvider`;
  if (file.startsWith("src/cli/") && CHANGE_RUNNERS.has(target))
    return `src/cli must not import ${target}; plan and run the command in its feature`;
  if (!target.startsWith("src/")) return undefined;
  const [from, to] = [file, target].map((path) => findRank(path));
  if (from === -1 || to === -1)
    return `${from === -1 ? file : target} is in no folder of the layout in docs/contributing/architecture.md`;
  if (to < from)
    return `${ORDER[from]} must not import ${ORDER[to]}, which comes before it in docs/contributing/architecture.md`;
  return undefined;
}

const toPath = (file) => relative(root, file).replaceAll(sep, "/");

function create(context) {
  const check = ({ source }) => {
    if (!source?.value?.startsWith(".")) return;
    const message = checkImport(
      toPath(context.filename),
      toPath(join(dirname(context.filename), source.value)),
    );
    if (message !== undefined) context.report({ node: source, message });
  };
  return {
    ImportDeclaration: check,
    ImportExpression: check,
    ExportNamedDeclaration: check,
    ExportAllDeclaration: check,
  };
}

const PROCESS_MODULE = /^(node:)?process$/;
const PROCESS_INPUTS = new Set(["default", "env", "loadEnvFile", "argv", "stdin", "stdout", "stderr"]);
const GLOBAL_OBJECT = /^(globalThis|global)$/;
const ENVIRONMENT_READERS = [
  ...readFileSync(join(root, "docs", "contributing", "extending.md"), "utf8")
    .split("| Reads the environment itself |")[1]
    .split("\n\n")[0]
    .matchAll(/`(src\/[^`]+)`/g),
].map(([, path]) => path);

const nameOf = (node) => node?.name ?? node?.value;

/** Any use of the whole `process` counts, because an alias or a computed key could hide what is read from it. */
function createProcessRule(context) {
  const file = toPath(context.filename);
  const isListed = ENVIRONMENT_READERS.some((path) => `${file}/`.startsWith(`${path}/`));
  if (file.startsWith("src/cli/") || (isListed && !ENVIRONMENT_READERS.includes(file))) return {};
  const message = "Only src/cli reads the environment, arguments, and streams; pass the value from there";
  const report = (node) => context.report({ node, message });
  const isForbidden = (specifier) => {
    const name = nameOf(specifier.type === "ExportSpecifier" ? specifier.local : specifier.imported);
    return name === undefined || (PROCESS_INPUTS.has(name) && !(isListed && name === "env"));
  };
  const checkModule = (node) => {
    if (PROCESS_MODULE.test(node.source?.value) && (node.specifiers?.some(isForbidden) ?? true)) report(node);
  };
  return {
    ImportDeclaration: checkModule,
    ImportExpression: checkModule,
    ExportNamedDeclaration: checkModule,
    ExportAllDeclaration: checkModule,
    MemberExpression: (node) => {
      if (GLOBAL_OBJECT.test(node.object.name) && nameOf(node.property) === "process") report(node);
    },
    VariableDeclarator: (node) => {
      if (
        GLOBAL_OBJECT.test(node.init?.name) &&
        node.id.properties?.some(({ key }) => nameOf(key) === "process")
      )
        report(node);
    },
    Program: () => {
      const { through, set } = context.sourceCode.scopeManager.scopes[0];
      for (const { identifier } of [...through, ...(set.get("process")?.references ?? [])])
        if (identifier.name === "process") report(identifier);
    },
  };
}

/** To learn the fields of `ReturnType<typeof f>`, a reader would have to read the body of `f`. */
function createReturnTypeRule(context) {
  return {
    TSTypeReference: (node) => {
      if (node.typeName.name === "ReturnType")
        context.report({ node, message: "Declare this type, or derive it from its schema" });
    },
  };
}

export default {
  meta: { name: "castle" },
  rules: {
    "import-order": { create },
    "no-process": { create: createProcessRule },
    "no-return-type": { create: createReturnTypeRule },
  },
};

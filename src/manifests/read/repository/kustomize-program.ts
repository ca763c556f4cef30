import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { type ScratchFolder, openScratch } from "../../../support/scratch-folder.ts";
import { sha256 } from "../../../support/sha256.ts";
import { LimitedProgram, NOT_INSTALLED, type Outcome, type RunSettings } from "../limited-program.ts";
import { type YamlFile, formatDocument, readDocuments } from "../objects/yaml-documents.ts";
import type { Entry, Kustomization } from "./kustomization.ts";
import { extractError } from "./kustomize-errors.ts";
import { asMapping, asList } from "../../../spec/config-tree.ts";

/** `sortOptions` needs kustomize 5, which Flux and Argo CD use. */
const PROBE: Kustomization = {
  folder: "",
  header: { sortOptions: { order: "fifo" }, configMapGenerator: [{ name: "probe" }] },
  entries: [],
};

/** As a kustomization's `openapi` field, it stops kustomize from loading the Kubernetes schema. */
export const EMPTY_SCHEMA = { path: "../schema.json" };

export interface ProgramOptions extends RunSettings {
  /** Names or paths of kustomize and kubectl, in order of preference. */
  readonly commands: () => AsyncIterable<string> | Iterable<string>;
}

/** Runs kustomize on private copies of kustomization files. The copies refer to the repository's other files. */
export class KustomizeProgram {
  /** Why installed programs were not used. */
  readonly notes: string[] = [];
  readonly #options: ProgramOptions;
  readonly #copies = new Map<string, string>();
  readonly #originals = new Map<string, string>();
  readonly #builds = new Map<string, Promise<Outcome<YamlFile>>>();
  #scratch: ScratchFolder | undefined;
  #name: Promise<string | undefined> | undefined;
  #command = "";
  readonly #program = new LimitedProgram({
    name: "kustomize",
    maxTimeouts: 2,
    maxOutputMb: 64,
    extractError,
  });

  constructor(options: ProgramOptions) {
    this.#options = options;
  }

  /** Selects the first program that works and returns its name and version; undefined if there is none. */
  select(): Promise<string | undefined> {
    this.#name ??= this.#probe();
    return this.#name;
  }

  /** Builds the given entries with the selected program. Identical builds run once. */
  build(root: Kustomization, entries: readonly Entry[]): Promise<Outcome<YamlFile>> {
    const origins = "resources" in root.header ? { buildMetadata: ["originAnnotations"] } : {};
    const copy = this.#writeCopy({ ...root, header: { ...root.header, ...origins } }, new Set(entries));
    const build = this.#builds.get(copy) ?? this.#buildCopy(copy);
    this.#builds.set(copy, build);
    return build;
  }

  /** Returns a private file that a kustomization can list as a resource. */
  writeObjects(objects: readonly unknown[]): string {
    if (this.#scratch === undefined) throw new Error("select() must be called before writeObjects()");
    const text = objects.map((object) => `---\n${formatDocument(asMapping(object))}\n`).join("");
    const file = join(this.#scratch.path, `${sha256(text)}.yaml`);
    if (!existsSync(file)) writeFileSync(file, text, { mode: 0o600 });
    return file;
  }

  async close(): Promise<void> {
    await this.#scratch?.remove();
  }

  async #probe(): Promise<string | undefined> {
    this.#scratch = await openScratch("kustomize").catch(() => undefined);
    if (this.#scratch === undefined) {
      this.notes.push("kustomize was not used: cannot create a temporary folder (check TMPDIR)");
      return undefined;
    }
    writeFileSync(join(this.#scratch.path, basename(EMPTY_SCHEMA.path)), '{"definitions":{}}');
    for await (const command of this.#options.commands()) {
      this.#command = command;
      const [probe, version] = await Promise.all([
        this.#buildCopy(this.#writeCopy(PROBE, new Set())),
        this.#run(this.#isKubectl() ? ["version", "--client"] : ["version"]),
      ]);
      this.#program.timeouts = 0;
      const number = "output" in version ? /v\d+\.\d+\.\d+/.exec(version.output)?.[0] : undefined;
      const name = `${basename(command)} ${number ?? ""}`.trim();
      if ("output" in probe && asMapping(probe.output.documents[0]?.body)["kind"] === "ConfigMap")
        return name;
      const isOld = "error" in probe && /unknown (?:field|flag)/.test(probe.error);
      const verdict = isOld ? "is too old (kustomize 5 or kubectl 1.27 is required)" : "failed a test build";
      const reason = "failure" in probe ? probe.failure : verdict;
      if (reason !== NOT_INSTALLED) this.notes.push(`${name} was not used: it ${reason}`);
    }
    return undefined;
  }

  #isKubectl(): boolean {
    return basename(this.#command) === "kubectl";
  }

  #writeCopy({ folder, header, entries }: Kustomization, included: ReadonlySet<Entry>): string {
    const fields = new Map(Object.entries(header));
    for (const { field, value, isItem, isPlugin, child } of entries.filter((entry) => included.has(entry))) {
      const plain = isPlugin ? JSON.stringify(value) : value;
      const item = child === undefined ? plain : `../${basename(this.#writeCopy(child, included))}`;
      fields.set(field, isItem ? [...asList(fields.get(field)), item] : item);
    }
    const text = JSON.stringify(Object.fromEntries(fields));
    const known = this.#copies.get(folder + text);
    if (known !== undefined) return known;
    if (this.#scratch === undefined) throw new Error("select() must be called before build()");
    const copy = join(this.#scratch.path, `castle-copy-${this.#copies.size}`);
    mkdirSync(copy);
    writeFileSync(join(copy, "kustomization.yaml"), text, { mode: 0o600 });
    this.#copies.set(folder + text, copy);
    this.#originals.set(basename(copy), folder);
    return copy;
  }

  async #buildCopy(copy: string): Promise<Outcome<YamlFile>> {
    const verb = this.#isKubectl() ? "kustomize" : "build";
    const outcome = await this.#run([verb, copy, "--load-restrictor=LoadRestrictionsNone"]);
    if ("failure" in outcome) return outcome;
    if ("error" in outcome) {
      const error = outcome.error
        .replaceAll(`${this.#scratch?.path}/`, "../")
        .replaceAll(/\.\.\/(castle-copy-\d+)/g, (whole, name: string) => this.#originals.get(name) ?? whole);
      return { error };
    }
    const output = readDocuments(outcome.output, 1, "kustomize");
    return output.problems.length === 0 ? { output } : { failure: "printed invalid YAML" };
  }

  #run(args: readonly string[]): Promise<Outcome<string>> {
    // A folder is not a valid kubeconfig. That stops kubectl wrappers from querying a cluster for its version.
    const env = { ...this.#options.env, KUBECONFIG: this.#scratch?.path, KUBERC: "off" };
    return this.#program.run([this.#command, ...args], { ...this.#options, env });
  }
}

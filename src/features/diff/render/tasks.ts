import { dirname } from "node:path";
import { selectString, selectValues } from "../../../manifests/read/objects/fields.ts";
import type { App } from "../../../manifests/read/repository/app.ts";
import { createKustomization } from "../../../manifests/read/repository/flux.ts";
import { type BuiltObject, nameOf, namespaceOf } from "../../../manifests/read/repository/objects.ts";
import { isBelow, type SourceFiles } from "../../../manifests/read/repository/source-files.ts";
import { isSourceIgnored } from "../../../manifests/read/repository/source-ignore.ts";
import { type AppliedObjects, toManifest } from "./applied.ts";
import { type Builder, type Plan, planOmission } from "./builder.ts";
import { readVariableSources, type VariableSources } from "./variable-sources.ts";
import { asMapping, asText } from "../../../spec/config-tree.ts";

/** Flux's own Kustomization, if the repository does not have it. No real object can have this name. */
export const ASSUMED_ROOT = "(bootstrap)";

/** An object that deploys others. */
export interface Job {
  readonly object: BuiltObject;
  readonly parents: readonly string[];
  readonly destination: string;
  /** The files that its parent builds. */
  readonly files?: readonly string[];
}

/** One owner of a job. */
export interface Task extends Job {
  readonly generator?: BuiltObject | undefined;
  readonly variables?: VariableSources | undefined;
  readonly revision?: string;
  /** What the plans depend on besides the tree's files and the other fields. */
  readonly context?: unknown;
  plan(): Promise<readonly Plan[]>;
}

interface Scope {
  readonly builder: Builder;
  readonly applied: AppliedObjects;
  /** The sources that are certainly this repository. */
  readonly here: ReadonlySet<string>;
}

export function nameJob({ object }: Job): string {
  return `${asText(object.body["kind"])} ${namespaceOf(object) ?? "default"}/${nameOf(object)}`;
}

export function assumeRoot(builder: Builder, first: BuiltObject, folder: string): Task {
  const { apps, files } = builder;
  const object = {
    ...first,
    body: createKustomization(ASSUMED_ROOT, { ...first, body: {} }, { prune: true }),
  };
  const [source = ""] = apps.here.keys();
  const app: App = {
    name: ASSUMED_ROOT,
    place: files.place(first.file, first.line),
    origin: object,
    source,
    path: folder,
    pathField: [],
    ...(isOwnFolder(builder, dirname(first.file))
      ? {}
      : { includes: (path: string) => /^[^/]*\.ya?ml$/.test(path) }),
    overlay: { isIgnored: (file) => isSourceIgnored(files, file), fields: {}, at: { ...first, path: [] } },
  };
  return { parents: [], destination: "", object, plan: async () => [await builder.planApp(app, true)] };
}

export function listAppTasks(job: Job, { builder, applied, here }: Scope): readonly Task[] {
  const { object } = job;
  const find = (kind: string, name: string) => applied.find(kind, name, object);
  const { apps, unseen } = builder.apps.read(object, find);
  const isSet = object.body["kind"] === "ApplicationSet";
  if (apps.length === 0) {
    if (isSet ? unseen.length === 0 : !/^(?:Kustomization|Application)$/.test(asText(object.body["kind"])))
      return [];
    const reason = isSet ? "castle cannot evaluate its generators" : "castle cannot read its spec";
    return [{ ...job, plan: async () => [planOmission(reason, JSON.stringify([object.body["spec"]]))] }];
  }
  const patch = selectString(object.body, "spec.templatePatch");
  return [...new Set(apps.map(({ generated }) => generated))].map((generated) => {
    const own = apps.filter((app) => app.generated === generated);
    const body = generated ?? object.body;
    const source = find(
      selectString(body, "spec.sourceRef.kind") ?? "",
      selectString(body, "spec.sourceRef.name") ?? "",
    );
    const { url, ref, ignore } = asMapping(source?.["spec"]);
    const branches = ["spec.source", "spec.sources"]
      .flatMap((path) => selectValues(body, path))
      .map(asMapping)
      .filter(({ chart }) => chart === undefined)
      .map(({ targetRevision }) => asText(targetRevision));
    const names = [
      asText(url)
        .split(/[/:]/)
        .at(-1)
        ?.replace(/\.git$/, ""),
      ...Object.values(asMapping(ref)).map(asText),
      ...branches,
    ];
    return {
      ...job,
      object: { ...object, body },
      generator: generated && object,
      destination: own[0]?.cluster ?? job.destination,
      variables: body["kind"] === "Kustomization" ? readVariableSources(body, find) : undefined,
      revision: [
        ...new Set(names.filter((name = "") => !/^(?:(?:refs\/heads\/)?(?:main|master)|HEAD|)$/.test(name))),
      ].join(" "),
      context: [ignore, patch],
      plan: async () => [
        ...(await Promise.all(own.map((app) => builder.planApp(app, here.has(app.source))))),
        ...(patch === undefined ? [] : [planOmission("castle does not evaluate templatePatch", patch)]),
      ],
    };
  });
}

export async function listReleaseTasks(job: Job, { builder, applied }: Scope): Promise<readonly Task[]> {
  const { object } = job;
  const manifest = toManifest(object, builder.files.place(object.file, object.line));
  if (manifest === undefined) return [];
  const { charts, files } = builder;
  const release = await charts.describe({ kind: "flux", release: manifest, objects: applied.list() }, files);
  const sources = selectValues(object.body, "spec.valuesFrom")
    .map(asMapping)
    .flatMap((from) => {
      const found = applied.find(asText(from["kind"]), asText(from["name"]), object);
      // A single value from a Secret is a password or the like, and decides nothing about the objects.
      const isHidden = from["targetPath"] === undefined && (found?.["kind"] === undefined || "sops" in found);
      return isHidden
        ? [[from, found?.["data"], found?.["stringData"], found ? [] : readEncryptedFiles(files, job.files)]]
        : [];
    });
  const encrypted = JSON.stringify(object.body["spec"] ?? {}).match(/ENC\[[^\]]*/g) ?? [];
  const hidden = [...sources, ...encrypted].map((one) => JSON.stringify(one)).join();
  const { kubeConfig } = asMapping(object.body["spec"]);
  return [
    {
      ...job,
      destination: kubeConfig === undefined ? job.destination : JSON.stringify(kubeConfig),
      context: [release.key, hidden],
      plan: async () => [builder.planRelease(release, object, hidden)],
    },
  ];
}

/** A Secret that kustomize would generate from one of these is in no build. */
function readEncryptedFiles(files: SourceFiles, paths: readonly string[] = []): readonly string[] {
  return paths.filter((file) => files.isEncrypted(file)).map((file) => files.textOrEmpty(file));
}

/** Whether a folder can be applied whole, because it contains no folder that an app applies. */
function isOwnFolder({ apps, files }: Builder, folder: string): boolean {
  return folder !== files.root && ![...apps.folders.values()].flat().some((one) => isBelow(one, folder));
}

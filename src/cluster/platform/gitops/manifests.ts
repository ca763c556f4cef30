import { readdir, readFile } from "node:fs/promises";
import { join, relative } from "node:path";
import type { GeneratedFolder, PreservedParts } from "../../../clients/git/generated-folder.ts";
import { CILIUM_CHART_FILE, CILIUM_CHART_PART } from "../../../manifests/platform/cilium.ts";
import {
  platformComponents,
  platformImages,
  renderInterimFlux,
} from "../../../manifests/platform/components.ts";
import type { Repository, Tip } from "../../../clients/git/repository.ts";
import { FLUX_EXTRAS } from "../../../manifests/platform/flux-extras.ts";
import type { Manifest } from "../../../manifests/platform/manifest.ts";
import { renderOverrides } from "../../../manifests/platform/overrides.ts";
import { renderComponents } from "../../../manifests/platform/render.ts";
import { SourceObjects } from "../../../manifests/platform/sources.ts";
import type { PlatformContext } from "../../../manifests/platform/platform-context.ts";
import {
  generatedFolder,
  isRoot,
  labelAsApplied,
  renderUserRoot,
  SYNC_NAME,
} from "../../../manifests/platform/flux-sync.ts";
import { detectService } from "../../../spec/alerts.ts";
import type { Castle } from "../../../spec/castle.ts";
import { isMonitored } from "../../../spec/monitoring.ts";
import type { Secret } from "../../../support/secret.ts";
import { findImage, writeImage, type YamlFile } from "../../../clients/git/edit/image-edit.ts";
import { isSameImage, splitReference } from "../../../clients/registry/image-name.ts";
import { tryOrIgnore } from "../../../support/try-call.ts";
import type { PlatformEndpoints } from "../../infrastructure/infrastructure.ts";
import type { CastleRun } from "../../infrastructure/castle-run.ts";
import { findFluxOwner, type FluxOwner } from "../flux/flux-owner.ts";
import { findOwnControllers, type OwnController } from "../flux/kept-controllers.ts";
import { readRunningFlux } from "../flux/running-flux.ts";
import type { KeptFluxStart } from "../flux/start-kept-flux.ts";
import type { PlatformInputs } from "../platform-run.ts";
import { assertAppsKept, isAppsFolderTaken, readRunningFolders } from "./apps-folder.ts";
import { GIT_SECRET, type GitAccess } from "./git-access.ts";
import { packChart } from "./pack-chart.ts";
import { findPreviousPath, findRenamedFolders, readFollowedPath } from "./previous-path.ts";
import { findStoppedAlerts } from "./stopped-alerts.ts";
import { queryRunningCluster } from "../../infrastructure/cluster-access.ts";
import { assertNoForeignFlux, findForeignFlux } from "../flux/foreign-flux.ts";
import type { PreviousPath } from "./documents.ts";
import type { ImagePlace } from "../../../clients/git/edit/image-place.ts";

/** The platform for this spec and infrastructure. */
export interface PlatformManifests {
  /** For the repository. */
  readonly folder: GeneratedFolder;
  /**
   * Applied to the cluster before Flux runs: Flux itself and all resource definitions, which other objects need. Flux
   * takes them over.
   */
  readonly flux: readonly Manifest[];
  /** In the order of their installation. */
  readonly components: readonly string[];
  /** Set if Flux is the user's; `flux` then lacks Flux itself. */
  readonly start?: KeptFluxStart;
}

/** What castle found in the repository and in the cluster. */
export interface Findings {
  readonly owner: FluxOwner;
  readonly own: readonly OwnController[];
  readonly isAppsTaken: boolean;
  readonly stoppedAlerts: readonly string[];
  readonly previous: PreviousPath | undefined;
}

interface RenderSources extends Pick<PlatformInputs, "manifests" | "webhook"> {
  readonly endpoints: PlatformEndpoints;
  readonly access: GitAccess;
  readonly repository: Repository;
  readonly tip: Tip;
}

/** Renders the platform around what the user already has in the repository and in the cluster. */
export async function renderForRepository(
  run: Pick<CastleRun, "castle" | "infrastructure" | "store" | "signal">,
  { manifests, webhook, endpoints, access, repository, tip }: RenderSources,
): Promise<PlatformManifests & Findings> {
  const entries = await repository.entries(tip);
  const { gitops } = run.castle;
  if (gitops === undefined) throw new Error("expected gitops to be configured");
  const paths = entries.map(({ path }) => path);
  const isAppsTaken = isAppsFolderTaken(gitops, paths);
  const written = await addWebhookService(run, webhook);
  const castle = isAppsTaken ? { ...written, gitops: { ...gitops, apps: [] } } : written;
  const running = await queryRunningCluster(run, readRunningFlux);
  const owner = await findFluxOwner(run.castle, repository, {
    entries,
    running,
    url: endpoints.repository.inside,
  });
  const { kept: keptFlux, declared } = owner.kind === "user" ? owner : {};
  const own = await findOwnControllers({ ...run, castle }, repository, entries, declared);
  const keptControllers = Object.fromEntries(own.map(({ name, deployment }) => [name, deployment]));
  const place = { ...endpoints, keptControllers, keptFlux };
  const rendered = await renderManifests(castle, manifests, place, access.secret !== undefined);
  // Before anything is pushed, because that Flux may follow the same folder.
  const wanted = rendered.flux.filter(
    ({ metadata }) => owner.kind !== "takeover" || metadata.name !== SYNC_NAME,
  );
  assertNoForeignFlux(await queryRunningCluster(run, (api, signal) => findForeignFlux(api, wanted, signal)));
  const followed = readFollowedPath(running);
  const previous = await findPreviousPath(castle, repository, { tip, paths, followed });
  const folder: GeneratedFolder = {
    ...rendered.folder,
    renamed: findRenamedFolders(previous, gitops, paths),
    check: (files) => assertAppsKept(gitops, files, () => queryRunningCluster(run, readRunningFolders)),
  };
  const stoppedAlerts = await findStoppedAlerts(repository, entries, folder);
  return { ...rendered, folder, owner, own, isAppsTaken, stoppedAlerts, previous };
}

/** Alertmanager's configuration depends on the service behind a webhook, also if its address is secret. */
export async function addWebhookService(
  { castle, store }: Pick<CastleRun, "castle" | "store">,
  provided?: Secret,
): Promise<Castle> {
  const { monitoring } = castle;
  if (monitoring?.webhook !== "secret" || !isMonitored(castle)) return castle;
  const address = provided ?? (await store.get("monitoring-webhook"));
  return {
    ...castle,
    monitoring: { ...monitoring, webhookService: address && detectService(address.reveal()) },
  };
}

type Surroundings = PlatformEndpoints & Pick<PlatformContext, "keptControllers" | "keptFlux">;

/** @param hasCredentials whether Flux needs credentials to read the repository */
export async function renderManifests(
  castle: Castle,
  manifests: PlatformInputs["manifests"],
  endpoints: Surroundings,
  hasCredentials: boolean,
): Promise<PlatformManifests> {
  const { gitops } = castle;
  if (gitops === undefined) throw new Error("expected gitops to be configured");
  const { [CILIUM_CHART_PART]: chart, ...sources } = manifests;
  const objects = new SourceObjects(await readSources(sources));
  const { repository, acme, keptControllers = {}, keptFlux } = endpoints;
  const context: PlatformContext = {
    keptControllers,
    keptFlux,
    repository: { url: repository.inside, ...(hasCredentials ? { secret: GIT_SECRET } : {}) },
    ...(acme && {
      acme: { directory: acme.directory, caBundle: acme.certificate, nameServer: acme.nameServer },
    }),
  };
  const components = platformComponents(castle, objects, context);
  const bootstrapObjects = components.flatMap(({ name, files }) =>
    Object.values(files)
      .flat()
      // Flux stalls on every event until notification-controller runs.
      .filter(({ kind }) => isRoot(name) || name === FLUX_EXTRAS || kind === "CustomResourceDefinition")
      .map((object) => labelAsApplied(object, name)),
  );
  return {
    folder: {
      path: generatedFolder(gitops),
      files: new Map([
        ...encodeTexts(renderComponents(components)),
        ...(chart === undefined ? [] : [[CILIUM_CHART_FILE, await packChart(chart)] as const]),
      ]),
      preserved: preserveReleases(castle),
      scaffolds: encodeTexts(renderOverrides(castle, keptFlux !== undefined)),
    },
    flux: bootstrapObjects,
    components: components.map(({ name }) => name),
    ...(keptFlux && {
      start: {
        interim: renderInterimFlux(castle, objects, context),
        root: keptFlux.root === undefined ? [] : renderUserRoot(gitops, context.repository, keptFlux.root),
      },
    }),
  };
}

async function readSources(manifests: PlatformInputs["manifests"]): Promise<Record<string, string>> {
  const sources: Record<string, string> = {};
  for (const [name, root] of Object.entries(manifests)) {
    for (const entry of await readdir(root, { recursive: true, withFileTypes: true })) {
      const path = join(entry.parentPath, entry.name);
      if (entry.isFile()) sources[`${name}/${relative(root, path)}`] = await readFile(path, "utf8");
    }
  }
  return sources;
}

function encodeTexts(texts: ReadonlyMap<string, string>): ReadonlyMap<string, Uint8Array> {
  return new Map([...texts].map(([path, text]) => [path, Buffer.from(text)]));
}

/**
 * Keeps the releases that `castle publish` has written into the manifests. A new rendering would otherwise go back to
 * the placeholder.
 */
export function preserveReleases(castle: Castle): PreservedParts {
  const { sites = [] } = castle;
  const placeholder = splitReference(platformImages(castle).placeholder).name;
  return {
    isIn: (path) => /^sites\/[^/]+\.yaml$/.test(path),
    put: (wanted, there) => {
      for (const { image } of sites) {
        const live = findImagePlace({ path: "there", bytes: there }, image, (name) =>
          isSameImage(name, image),
        );
        const { tag, digest } = live ?? {};
        if (tag === undefined || digest === undefined) continue;
        const file = { path: "wanted", bytes: wanted };
        const place = findImagePlace(file, image, (name) => name === placeholder);
        if (place !== undefined) return writeImage(file, place, { tag, digest }, image);
      }
      return wanted;
    },
  };
}

/** Undefined: the file has no such image, or none that castle may edit. */
export function findImagePlace(
  file: YamlFile,
  name: string,
  isOurs: (name: string) => boolean,
): ImagePlace | undefined {
  return tryOrIgnore(() => findImage([file], { name, isOurs }));
}

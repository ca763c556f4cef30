import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreFailure } from "../../../support/errors/failure.ts";
import type { PackedRelease } from "../release.ts";
import type { Delivery, ReleaseName } from "./delivery.ts";
import { type LiveRelease, readLiveRelease } from "./live-release.ts";
import { checkPastPorts, checkPorts } from "./port-check.ts";
import { readPageCount } from "./release-facts.ts";
import { findSiteContainers, PROBES, readSiteContainers, type SiteContainer } from "./site-containers.ts";

/** A setting of the container with which castle's image would not serve the site. */
interface Obstacle {
  readonly problem: string;
  readonly fix: string;
}

/** Mounts that replace or extend the release's nginx configuration. The official images copy their templates over it. */
const SERVER_CONFIGURATION = /^\/etc\/nginx(?:\/(?:nginx\.conf|conf\.d(?:\/[^/]+\.conf)?|templates.*))?\/?$/;
/** For settings that the live image needs as long as it runs. */
const CHANGE_TOGETHER =
  "push the image with castle publish --push-only, while its line has no $imagepolicy marker; then set that image and remove the command or mount in one commit";

/**
 * Checks that a new release works in the container that the manifests describe.
 * @returns warnings
 * @throws CastleError publish/port, publish/container
 */
export async function checkContainer(
  delivery: Delivery,
  live: LiveRelease,
  packed: PackedRelease,
  pushOnly = false,
): Promise<readonly string[]> {
  const [written, running] = [findSiteContainers(live), await readSiteContainers(delivery, live)];
  const warnings = await checkPorts(delivery, live, packed, { written, running });
  const obstacles = (running.length > 0 ? running : written).flatMap((one) => listObstacles(one, packed));
  // If castle built the live image, its owner has chosen these settings for it.
  if (obstacles.length === 0 || live.isPlaceholder || (await readPageCount(delivery, live)) !== undefined)
    return warnings;
  const problems = [...new Set(obstacles.map(({ problem }) => problem))];
  // Nothing deploys this image yet.
  if (pushOnly && live.place.policy === undefined) return [...warnings, ...problems];
  throw new CastleError("publish/container", {
    message: [`${packed.tag} would not work in the site's container:`, ...problems].join("\n  "),
    hint: `in the GitOps repository, ${[...new Set(obstacles.map(({ fix }) => fix))].join("; and ")}`,
  });
}

/**
 * The same for an earlier release. Another pipeline's image may need the command and the mounts that it had.
 * @param revision its first commit in the manifests
 * @throws CastleError publish/port, publish/container
 */
export async function checkPastContainer(
  delivery: Delivery,
  live: LiveRelease,
  { revision, ...release }: ReleaseName & { readonly revision: string },
): Promise<void> {
  const past = await readLiveRelease(delivery, { commit: revision }).catch(ignoreFailure);
  const hint = `restore the image and its container's settings together, in one commit of the GitOps repository: git show ${revision.slice(0, 12)}`;
  await checkPastPorts(delivery, live, release, { past, hint });
  const [had = [], has] = [past, live].map((one) => one && findSiteContainers(one));
  const lost = had
    .flatMap(listOverrides)
    .find((one) => has?.length && !has.flatMap(listOverrides).includes(one));
  if (lost === undefined || (await readPageCount(delivery, release)) !== undefined) return;
  const message = `${release.tag || release.digest} was deployed in a container that ${lost}, and today's does not`;
  throw new CastleError("publish/container", { message, hint });
}

/** The settings that replace an image's server or its configuration. */
function listOverrides({ settings }: SiteContainer): readonly string[] {
  return settings.flatMap(({ command, args, volumeMounts }) => [
    ...(/^$|\bnginx\b/.test([...command, ...args].join(" ")) ? [] : ["sets a command that is not nginx"]),
    ...volumeMounts
      .filter(({ mountPath }) => SERVER_CONFIGURATION.test(mountPath))
      .map(({ mountPath }) => `mounts ${mountPath} over the release's configuration`),
  ]);
}

function listObstacles(site: SiteContainer, release: PackedRelease): readonly Obstacle[] {
  const { user, uses, taken, settings } = site;
  const obstacles: Obstacle[] = [];
  const add = (problem: string, fix: string) => obstacles.push({ problem: `${user} ${problem}`, fix });
  const mounts = settings.flatMap(({ volumeMounts }) => volumeMounts.map(({ mountPath }) => mountPath));
  for (const container of settings) {
    for (const key of PROBES) {
      const probe = container[key];
      if (!probe || probe.tcpSocket) continue;
      const { path, scheme, port = uses[0]?.port ?? release.ports[0] } = probe.httpGet ?? {};
      const fix = `change its ${key} to tcpSocket: { port: ${port} }`;
      if (!probe.httpGet || scheme === "HTTPS") add(`has a ${key} that uses neither plain HTTP nor TCP`, fix);
      else if (!servesPath(release, path ?? "/"))
        add(`has a ${key} for ${path ?? "/"}, which is no page`, fix);
    }
    if (container.securityContext?.readOnlyRootFilesystem === true && !mounts.some(isTemporaryFolder))
      add("has a read-only root, and nginx needs to write to /tmp", "mount an emptyDir at /tmp");
  }
  for (const problem of listOverrides(site)) add(problem, CHANGE_TOGETHER);
  for (const { user: other, port } of taken.filter((one) => release.ports.includes(one.port)))
    add(`has the container ${other} on port ${port}, which nginx opens too`, `move ${other} to another port`);
  return obstacles;
}

function isTemporaryFolder(path: string): boolean {
  return /^\/tmp\/?$/.test(path);
}

/** A site with a base path is also served at the root, and its first index.html shows that path. */
function servesPath({ files }: PackedRelease, url: string): boolean {
  const path = `/${url.replaceAll(/^\/|\?.*/g, "")}`;
  const names = [path, `${path}.html`, `${path.replace(/\/$/, "")}/index.html`];
  const pages = files.map((file) => `/${file.path}`);
  const [home = ""] = pages.filter((one) => one.endsWith("/index.html")).sort((a, b) => a.length - b.length);
  const base = home.replace(/\/index\.html$/, "");
  return path === "/healthz" || names.some((name) => pages.includes(name) || pages.includes(base + name));
}

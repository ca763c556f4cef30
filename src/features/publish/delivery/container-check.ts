import { CastleError } from "../../../support/errors/castle-error.ts";
import type { PackedRelease } from "../release.ts";
import type { Delivery } from "./delivery.ts";
import type { LiveRelease } from "./live-release.ts";
import { checkPorts } from "./port-check.ts";
import { readPageCount } from "./release-facts.ts";
import { findSiteContainers, PROBES, readSiteContainers, type SiteContainer } from "./site-containers.ts";

/** A setting of the container with which castle's image would not serve the site. */
interface Obstacle {
  readonly problem: string;
  readonly fix: string;
}

/** Mounts that replace the release's nginx configuration. The official images copy their templates over it. */
const SERVER_CONFIGURATION =
  /^\/etc\/nginx(?:\/(?:nginx\.conf|conf\.d(?:\/default\.conf)?|templates.*))?\/?$/;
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

function listObstacles({ user, uses, settings }: SiteContainer, release: PackedRelease): readonly Obstacle[] {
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
    const command = [...container.command, ...container.args].join(" ");
    if (command !== "" && !/\bnginx\b/.test(command))
      add("sets a command that is not nginx", CHANGE_TOGETHER);
  }
  for (const path of mounts.filter((one) => SERVER_CONFIGURATION.test(one)))
    add(`mounts ${path} over the release's configuration`, CHANGE_TOGETHER);
  return obstacles;
}

function isTemporaryFolder(path: string): boolean {
  return /^\/tmp\/?$/.test(path);
}

/** A site with a base path is also served at the root, so only the end of a file's path counts. */
function servesPath({ files }: PackedRelease, url: string): boolean {
  const path = `/${url.replaceAll(/^\/|\?.*/g, "")}`;
  const names = [path, `${path}.html`, `${path.replace(/\/$/, "")}/index.html`];
  return path === "/healthz" || files.some((file) => names.some((name) => `/${file.path}`.endsWith(name)));
}

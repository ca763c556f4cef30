import { CastleError } from "../../../support/errors/castle-error.ts";
import { ignoreCode } from "../../../support/errors/failure.ts";
import type { PackedRelease } from "../release.ts";
import type { Delivery, ReleaseName } from "./delivery.ts";
import type { LiveRelease } from "./live-release.ts";
import { readExposedPorts } from "./release-facts.ts";
import {
  findSiteContainers,
  findUnrenderedFiles,
  type PortUse,
  type SiteContainer,
} from "./site-containers.ts";

const LIVE_IMAGE = "the live image";

/**
 * Checks that a new release listens where the Deployment and its Services expect it.
 * @returns a warning if that is unknown
 * @throws CastleError publish/port
 */
export async function checkPorts(
  delivery: Delivery,
  live: LiveRelease,
  { tag, ports, lowPorts }: PackedRelease,
  { written, running }: Readonly<Record<"written" | "running", readonly SiteContainer[]>>,
): Promise<readonly string[]> {
  const containers = [...written, ...running];
  const uses = containers.flatMap((one) => one.uses);
  const unrendered = running.length > 0 ? [] : findUnrenderedFiles(live);
  let isKnown = uses.length > 0 && unrendered.length === 0;
  if (!isKnown) {
    const reference = live.digest ?? live.tag;
    const exposed =
      reference && (await readExposedPorts(delivery, reference).catch(ignoreCode("image/not-found")));
    const declared = (exposed || []).map((port) => ({ port, user: LIVE_IMAGE }));
    isKnown = declared.length > 0;
    uses.push(...(isKnown ? declared : unrendered.flatMap(guessPort)));
  }
  const missing = uses.filter(({ port }) => !ports.includes(port));
  if (missing.some(({ port, user }) => (port === 443 || port === 8443) && user !== LIVE_IMAGE)) {
    const hint =
      "castle's image serves only plain HTTP: terminate TLS in your ingress, and then remove the HTTPS port from the container and its Services";
    throw portError(describeMissing(tag, ports, missing), hint);
  }
  const low = [...lowPorts, ...missing.map(({ port }) => port)].find((port) => port < 1024);
  // Only some container runtimes let nginx open a low port without root. A probe keeps the old pods if it cannot.
  const addProbe =
    low !== undefined && containers.length > 0 && containers.every(lacksProbe)
      ? [
          `add readinessProbe: { tcpSocket: { port: ${low} } } to the site's container in the GitOps repository`,
        ]
      : [];
  if (missing.length > 0) {
    const wanted = new Set([...ports.slice(1), ...missing.map(({ port }) => port)]);
    const steps = [
      `to serve plain HTTP there too, set ports: [${[...wanted].join(", ")}] in castle.lock`,
      ...addProbe,
    ];
    throw portError(describeMissing(tag, ports, missing), `${steps.join(", and ")}; then commit and push`);
  }
  if (addProbe.length > 0) {
    const message = `The site's container has no readiness probe, so the site would go down if its node does not let nginx open port ${low} without root`;
    throw portError(message, `${addProbe.join("")}, then commit and push`);
  }
  return isKnown
    ? []
    : [`Could not find out which port the Deployment uses; ${tag} listens on ${ports.join(" and ")}`];
}

/** Without a readiness probe, a pod that does not listen replaces one that does. */
function lacksProbe({ settings }: SiteContainer): boolean {
  return !settings.some((one) => one.readinessProbe ?? one.startupProbe);
}

/** The port in a chart's values or in patches, if there is only one: a second one may be a sidecar's. */
function guessPort({ path, text }: { readonly path: string; readonly text: string }): readonly PortUse[] {
  const key = /(?:container|target)Port/.test(text) ? "(?:container|target)Port" : "\\bport";
  const found = text.matchAll(new RegExp(`${key}\\W+(?:value\\W+)?(\\d+)`, "g"));
  const ports = [...new Set(Array.from(found, ([, port]) => Number(port)))];
  return ports.length === 1 ? ports.map((port) => ({ port, user: path })) : [];
}

/**
 * The same for an earlier release. An image need not declare its ports, so those that it was deployed with count too.
 * @param past the manifests of its first commit
 * @throws CastleError publish/port
 */
export async function checkPastPorts(
  delivery: Delivery,
  live: LiveRelease,
  { tag, digest }: ReleaseName,
  { past, hint }: { readonly past: LiveRelease | undefined; readonly hint: string },
): Promise<void> {
  const used = past === undefined ? [] : findUses(past).map(({ port }) => port);
  const changed = findUses(live).filter(({ port }) => !used.includes(port));
  if (changed.length === 0) return;
  const ports = [...new Set([...used, ...(await readExposedPorts(delivery, digest))])];
  const missing = changed.filter(({ port }) => !ports.includes(port));
  if (ports.length === 0 || missing.length === 0) return;
  throw portError(describeMissing(tag || digest, ports, missing), hint);
}

function findUses(release: LiveRelease): readonly PortUse[] {
  return findSiteContainers(release).flatMap(({ uses }) => uses);
}

function describeMissing(release: string, ports: readonly number[], missing: readonly PortUse[]): string {
  const uses = new Set(missing.map(({ user, port }) => `${user} uses port ${port}`));
  return `${release} listens on port ${ports.join(" and ")}, but ${[...uses].join(", and ")}`;
}

function portError(message: string, hint: string): CastleError {
  return new CastleError("publish/port", { message, hint });
}

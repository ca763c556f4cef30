import { CastleError } from "../../support/errors/castle-error.ts";
import { readRecord, unreadableRecordError } from "../../clients/secrets/record.ts";
import { Secret } from "../../support/secret.ts";
import {
  type Authority,
  type AuthorityName,
  PHASES,
  caRotationShape,
  type CaRotation,
} from "../../formats/secrets/ca-rotation.ts";
import { AUTHORITY_TITLES, listTrusted, outdatedError, setTrust } from "../../clients/talos/authorities.ts";
import { issueCredentials } from "../../clients/talos/client-certificate.ts";
import { clusterIdentity } from "../../clients/talos/cluster-identity.ts";
import type { Credentials } from "../../clients/talos/talosconfig.ts";
import type { CastleRun } from "./castle-run.ts";

/** @throws CastleError lifecycle/unfinished if the record cannot be read */
export async function readCaRotation({ store }: Pick<CastleRun, "store">): Promise<CaRotation | undefined> {
  const data = await readRecord(store, "ca-rotation", caRotationShape);
  if (data === "unreadable") throw unreadableRecordError("ca-rotation", "the rotation of a CA");
  const bundle = data && (await store.get("talos-secrets"));
  // `rebuild --new-cluster-secrets` abandons a rotation.
  return bundle !== undefined && clusterIdentity(bundle).id === data?.cluster ? data : undefined;
}

/** @throws CastleError lifecycle/unfinished */
export async function assertNoCaRotation(run: Pick<CastleRun, "store">): Promise<void> {
  const rotation = await readCaRotation(run);
  if (rotation === undefined) return;
  throw new CastleError("lifecycle/unfinished", {
    message: `The rotation of the ${AUTHORITY_TITLES[rotation.name]} CA has not finished`,
    hint: `castle rotate ${rotation.name}-ca`,
  });
}

/**
 * @returns the position in `PHASES`; -1 for a node that does not know the new CA
 * @throws CastleError talos/secrets-outdated
 */
export function findPhaseIndex(config: string, { name, old, next }: CaRotation): number {
  const [issuing, ...accepted] = listTrusted(config, name);
  if (issuing === next.certificate)
    return PHASES.indexOf(accepted.includes(old.certificate) ? "issue" : "drop");
  if (issuing !== old.certificate) throw outdatedError(name);
  return accepted.includes(next.certificate) ? PHASES.indexOf("trust") : -1;
}

export function isInPhase(config: string, rotation: CaRotation): boolean {
  return PHASES[findPhaseIndex(config, rotation)] === rotation.phase;
}

/** A machine configuration with the CAs of the rotation's phase. */
export function applyPhase(config: string, { name, phase, old, next }: CaRotation): Secret {
  const [issuing, other] = phase === "trust" ? [old, next.certificate] : [next, old.certificate];
  const [accepted, dropped] = phase === "drop" ? [[], [other]] : [[other], []];
  return setTrust(config, name, { issuing, accepted, dropped });
}

const ADMIN_GROUPS = { talos: "os:admin", kubernetes: "system:masters" } as const;
/** As long as the certificates that Talos issues. */
const ADMIN_LIFETIME_MS = 365 * 24 * 3_600_000;

/** An administrator's credentials. @param trusted the CAs that may have signed the server's certificate */
export async function issueAdmin(
  name: AuthorityName,
  issuer: Authority,
  trusted: readonly Authority[],
  now: Date,
): Promise<Credentials> {
  const expires = new Date(now.getTime() + ADMIN_LIFETIME_MS);
  return {
    ...(await issueCredentials(issuer, { user: "admin", group: ADMIN_GROUPS[name], now, expires })),
    authority: trusted.map(({ certificate }) => certificate).join(""),
  };
}

/** Credentials that work with nodes in the rotation's phase and in the one before. */
export function issuePhaseAdmin({ name, phase, old, next }: CaRotation, now: Date): Promise<Credentials> {
  return issueAdmin(name, phase === "trust" ? old : next, [next, old], now);
}

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import type { CastleContext } from "../../cluster/context/context.ts";
import { homeOf } from "../../formats/home/paths.ts";
import { formatCaRotation, AUTHORITY_NAMES } from "../../formats/secrets/ca-rotation.ts";
import { issueAdmin } from "../../cluster/infrastructure/ca-rotation.ts";
import { isNewer } from "../../cluster/infrastructure/outdated-secrets.ts";
import { formerName } from "../../formats/secrets/names.ts";
import { changeVersion, getSecret, listBundles } from "../../clients/secrets/version.ts";
import type { Version } from "../../formats/secrets/store-file.ts";
import { controlPlanes } from "../../spec/control-planes.ts";
import { Secret } from "../../support/secret.ts";
import { findIssuing, readAuthority, replaceAuthority } from "../../clients/talos/authorities.ts";
import { clusterIdentity } from "../../clients/talos/cluster-identity.ts";
import { CREDENTIAL_NAMES, replaceAdmin } from "../rotate/ca/phases.ts";

/** Adds the CAs that only the machine configurations in the cluster's home still have. */
export async function addHomeAuthorities(
  { castle, folder, now }: CastleContext,
  stored: Version,
): Promise<Version> {
  let version = stored;
  for (const node of controlPlanes(castle)) {
    const path = join(homeOf(folder, castle.name).talos, `${node.name}.yaml`);
    const config = await readFile(path, "utf8").catch(() => "");
    for (const name of AUTHORITY_NAMES) {
      const [bundle, credential] = [
        getSecret(version, "talos-secrets"),
        getSecret(version, CREDENTIAL_NAMES[name]),
      ];
      const next = findIssuing(config, name);
      if (!next || !bundle || !credential || !config.includes(clusterIdentity(bundle).id)) continue;
      const known = listBundles(version).map((one) => readAuthority(new Secret(one), name).certificate);
      // An unfinished rotation has its new CA in the store, and must resume.
      const isPending =
        version.entries["ca-rotation"]?.value.includes(JSON.stringify(next.certificate)) === true;
      if (isPending || !isNewer(next.certificate, known)) continue;
      const values = Object.entries({
        [formerName(bundle)]: bundle,
        "talos-secrets": replaceAuthority(bundle, name, next),
        [CREDENTIAL_NAMES[name]]: replaceAdmin(credential, name, await issueAdmin(name, next, [next], now())),
        "ca-rotation": formatCaRotation(undefined),
      });
      version = changeVersion(
        version,
        new Map(values.map(([entry, value]) => [entry, value.reveal()])),
        now(),
      );
    }
  }
  return version;
}

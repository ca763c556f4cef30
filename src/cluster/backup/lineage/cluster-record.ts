import { ConfigMaps } from "../../../clients/kubernetes/model/core.ts";
import { type Api, find } from "../../../clients/kubernetes/model/read.ts";
import { createObject, patchObject } from "../../../clients/kubernetes/model/write.ts";
import { type Lineage, LINEAGE_RECORD, lineageShape } from "../../../formats/backup/lineage.ts";
import { parseJson } from "../../../support/json.ts";

/** Undefined for a new etcd, and before the first backup. @throws CastleError kubernetes/… */
export async function readClusterLineage(api: Api, signal: AbortSignal): Promise<Lineage | undefined> {
  const found = await find(api, ConfigMaps, { ...LINEAGE_RECORD, signal });
  return lineageShape.safeParse(parseJson(found?.data["lineage"] ?? "")).data;
}

/** @throws CastleError kubernetes/… */
export async function writeClusterLineage(api: Api, lineage: Lineage, signal: AbortSignal): Promise<void> {
  const object = { metadata: LINEAGE_RECORD, data: { lineage: JSON.stringify(lineage) } };
  if (!(await createObject(api, ConfigMaps, object, signal)))
    await patchObject(api, ConfigMaps, { ...LINEAGE_RECORD, signal }, { data: object.data });
}

import { expect, it } from "vitest";
import type { ApiCall } from "../../clients/kubernetes/api.ts";
import { locateVolumes } from "./locations.ts";

it.each([
  ["released by the claim that it had", "Released", "first", 0],
  ["still bound", "Bound", "first", 1],
  ["released by a later claim", "Released", "second", 1],
])("counts a wiped volume as data unless its claim has left it: %s", async (_, phase, uid, count) => {
  const volume = {
    metadata: { name: "v", annotations: { "castle.dev/wiped": "first" } },
    spec: { csi: { driver: "loop", volumeHandle: "v" }, claimRef: { namespace: "home", name: "wiki", uid } },
    status: { phase },
  };
  const call = async ({ path }: ApiCall) => ({
    status: 200,
    warnings: [],
    body: { items: path.endsWith("/persistentvolumes") ? [volume] : [] },
  });
  expect(await locateVolumes({ call }, new AbortController().signal)).toHaveLength(count);
});

import { groupBy } from "es-toolkit";
import { type Event, Events } from "../../../clients/kubernetes/model/core.ts";
import { objectShape } from "../../../clients/kubernetes/model/meta.ts";
import { selectObjects } from "./live-objects.ts";
import { type Manifest, objectName } from "./manifest.ts";

/** @returns a lookup for an object's warning events, newest first, without those of an earlier object of its name */
export function indexWarnings(manifests: readonly Manifest[]): (object: Manifest) => readonly Event[] {
  const events = selectObjects(manifests, Events).toSorted((one, other) =>
    (other.lastTimestamp ?? "").localeCompare(one.lastTimestamp ?? ""),
  );
  const byObject = groupBy(events, ({ involvedObject }) =>
    objectName({ ...involvedObject, namespace: involvedObject.namespace || "default" }),
  );
  return (object) =>
    (byObject[objectName(object)] ?? []).filter(
      ({ involvedObject: { uid } }) =>
        uid === undefined || uid === objectShape.safeParse(object.body).data?.metadata.uid,
    );
}

import { z } from "zod";
import { type Manifest, objectName } from "./manifest.ts";

const Event = z.object({
  reason: z.string().default(""),
  message: z.string().default(""),
  involvedObject: z.object({
    kind: z.string(),
    name: z.string(),
    namespace: z.string().default("default"),
    uid: z.string().optional(),
    fieldPath: z.string().optional(),
  }),
  lastTimestamp: z.coerce.date().nullish(),
});
const Identified = z.object({ metadata: z.object({ uid: z.string() }) });

export type Warning = z.infer<typeof Event>;

/** @returns a lookup for an object's warning events, newest first, without those of an earlier object of its name */
export function indexWarnings(manifests: readonly Manifest[]): (object: Manifest) => readonly Warning[] {
  const events = manifests
    .flatMap(({ kind, body }) => (kind === "Event" ? (Event.safeParse(body).data ?? []) : []))
    .toSorted((one, other) => Number(other.lastTimestamp ?? 0) - Number(one.lastTimestamp ?? 0));
  const byObject = new Map<string, Warning[]>();
  for (const event of events) {
    const name = objectName(event.involvedObject);
    byObject.set(name, [...(byObject.get(name) ?? []), event]);
  }
  return (object) =>
    (byObject.get(objectName(object)) ?? []).filter(
      ({ involvedObject: { uid } }) =>
        uid === undefined || uid === Identified.safeParse(object.body).data?.metadata.uid,
    );
}

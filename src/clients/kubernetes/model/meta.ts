import { z } from "zod";

// The API server omits empty fields, so these read a missing field as Go's zero value.
export const text = z.string().default("");
export const count = z.number().default(0);
export const flag = z.boolean().default(false);
export const strings = z.record(z.string(), z.string()).default({}).catch({});
/** For a field whose absence has a meaning. */
export const optionalText = z.string().optional();
/** ISO 8601. The API server sends null for a time that is not set. */
export const timestamp = optionalText.catch(undefined);

type ListShape<Item extends z.ZodType> = z.ZodPipe<
  z.ZodOptional<z.ZodNullable<z.ZodArray<Item>>>,
  z.ZodTransform<z.output<Item>[], z.output<Item>[] | null | undefined>
>;

/** The API server omits an empty list, or sends null. */
export function listOf<Item extends z.ZodType>(item: Item): ListShape<Item> {
  return z
    .array(item)
    .nullish()
    .transform((items) => items ?? []);
}

/** A missing struct is read as one without fields, so each of them needs a default or has to be optional. */
export function struct<Fields extends z.ZodRawShape>(
  fields: Fields,
): z.ZodPrefault<z.ZodObject<z.util.Writeable<Fields>>> {
  // oxlint-disable-next-line typescript/no-unsafe-type-assertion -- see above
  return z.object(fields).prefault({} as never);
}

export const metadataShape = z.object({
  name: text,
  /** Empty for a cluster-wide object. */
  namespace: text,
  generateName: text,
  uid: text,
  resourceVersion: optionalText,
  generation: count,
  creationTimestamp: timestamp,
  deletionTimestamp: timestamp,
  labels: strings,
  annotations: strings,
  ownerReferences: listOf(z.object({ kind: text, name: text, uid: text, controller: flag })),
  managedFields: listOf(z.object({ manager: text, apiVersion: optionalText, subresource: optionalText })),
});
export type Metadata = z.infer<typeof metadataShape>;

/** An object of any kind. */
export const objectShape = z.object({ metadata: metadataShape.prefault({}) });

export const conditionShape = z.object({
  type: z.string(),
  status: z.enum(["True", "False", "Unknown"]).catch("Unknown"),
  reason: optionalText,
  message: optionalText,
  observedGeneration: z.number().optional(),
  lastHeartbeatTime: timestamp,
  lastTransitionTime: timestamp,
  lastUpdateTime: timestamp,
});
export type Condition = z.infer<typeof conditionShape>;
export const conditions = listOf(conditionShape);

export const selectorShape = z.object({
  matchLabels: strings,
  matchExpressions: listOf(z.object({ key: text, operator: text, values: listOf(z.string()) })),
});

export type LabelSelector = z.infer<typeof selectorShape>;

interface Conditioned {
  readonly status?: { readonly conditions?: readonly Condition[] | undefined } | undefined;
}

/** @param status by default any */
export function findCondition(
  object: Conditioned | undefined,
  type: string,
  status?: Condition["status"],
): Condition | undefined {
  const found = object?.status?.conditions?.find((one) => one.type === type);
  return status === undefined || found?.status === status ? found : undefined;
}

/** Whether a Node, a Pod or another object has the condition Ready. */
export function isReady(object: Conditioned | undefined): boolean {
  return findCondition(object, "Ready", "True") !== undefined;
}

export function isTerminating({ metadata }: { readonly metadata: Metadata }): boolean {
  return metadata.deletionTimestamp !== undefined;
}

export function isOwnedBy(
  { metadata }: { readonly metadata: Metadata },
  owner: { readonly metadata: Metadata },
): boolean {
  return metadata.ownerReferences.some(({ uid }) => uid === owner.metadata.uid);
}

/** NAMESPACE/NAME */
export function formatId({ metadata }: { readonly metadata: Pick<Metadata, "namespace" | "name"> }): string {
  return `${metadata.namespace}/${metadata.name}`;
}

type Labels = Readonly<Record<string, string>>;

export function hasLabels(labels: Labels, wanted: Labels): boolean {
  return Object.entries(wanted).every(([key, value]) => labels[key] === value);
}

export function matchesSelector(labels: Labels, selector: LabelSelector): boolean {
  return (
    hasLabels(labels, selector.matchLabels) &&
    selector.matchExpressions.every(({ key, operator, values }) => {
      if (operator === "Exists" || operator === "DoesNotExist")
        return key in labels === (operator === "Exists");
      return values.some((value) => labels[key] === value) === (operator === "In");
    })
  );
}

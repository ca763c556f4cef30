import { z } from "zod";

/**
 * A list that treats null as empty, as Kubernetes does. Invalid items are dropped: either the API server rejects them, or
 * they are variables that Flux substitutes.
 */
export function lenientList<Item extends z.ZodType>(item: Item): z.ZodType<z.output<Item>[]> {
  return z
    .array(z.unknown())
    .nullish()
    .catch([])
    .transform((items): z.output<Item>[] =>
      (items ?? []).flatMap((one) => {
        const read = item.safeParse(one);
        return read.success ? [read.data] : [];
      }),
    );
}

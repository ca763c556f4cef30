import type { DocumentData, DocumentKind } from "./documents.ts";
import type { ResultOf } from "./output.ts";

/**
 * Creates a command's result. It is a type error if the data has a field, at any depth, that the schema lacks; the error
 * shows the field's path under `missingInSchema`. By itself, the compiler reports such a field only in an object
 * literal, and not in a variable or a spread.
 */
export function createResult<K extends DocumentKind, Data extends DocumentData<K>>(
  result: Omit<ResultOf<K>, "kind" | "data" | "isChecked"> & {
    readonly kind: K;
    readonly data: Data;
  } & NoInfer<Reject<UnknownFields<Data, DocumentData<K>>>>,
): ResultOf<K> {
  return { ...result, isChecked: true };
}

type Reject<Paths> = [Paths] extends [never] ? unknown : { readonly missingInSchema: Paths };

/** The paths of the fields that `Actual` has and `Allowed` lacks, such as ".nodes[].macs", or `never`. */
type UnknownFields<Actual, Allowed, Path extends string = ""> =
  // JSON omits what is undefined, and `unknown` allows everything.
  [Actual] extends [undefined]
    ? never
    : unknown extends Allowed
      ? never
      : [Allowed] extends [never]
        ? Path
        : UnknownFieldsInside<Actual, Allowed, Path>;

type UnknownFieldsInside<Actual, Allowed, Path extends string> = Actual extends readonly (infer Item)[]
  ? UnknownFields<Item, FieldOf<Allowed, number>, `${Path}[]`>
  : Actual extends object
    ? {
        [Key in keyof Actual & string]: UnknownFields<Actual[Key], FieldOf<Allowed, Key>, `${Path}.${Key}`>;
      }[keyof Actual & string]
    : never;

/** The field's type in those members of a union that have it, or `never`. */
type FieldOf<Type, Key> = Type extends object ? (Key extends keyof Type ? Type[Key] : never) : never;

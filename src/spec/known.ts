/** A value that every spec without problems has; its absence is a bug in the checks. */
export function known<Value>(value: Value | undefined): Value {
  if (value === undefined) throw new Error("castle.yaml passed validation but cannot be resolved");
  return value;
}

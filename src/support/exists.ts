import { access } from "node:fs/promises";

/** Whether the path exists and is accessible, regardless of its type. */
export function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}

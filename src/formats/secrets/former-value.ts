import type { Entry } from "./store-file.ts";

/** For example, `A-former-20270102T030405678Z` for the value that `value-A` got at that time. */
export function nameFormerValue(name: string, { kept }: Pick<Entry, "kept">): string {
  return `${name.replace(/^value-/, "")}-former-${kept.replaceAll(/[-:.]/g, "")}`;
}

export function isFormerValue(name: string): boolean {
  return /-former-\d{8}T\d+Z(-\d+)?$/.test(name);
}

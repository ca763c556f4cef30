import { randomBytes } from "node:crypto";
import type { Input } from "../api/input.ts";
import { parameterError } from "../api/api-error.ts";
import type { ChangeTarget, Configuration } from "./configuration.ts";
import { isDiskSlot, isUnusedSlot } from "./disk.ts";
import { changeDisk, trackUnusedDisks } from "./disk-change.ts";
import { formatCard, parseCard, parseCardAddress } from "./network-card.ts";
import { isPlainOption, readOption } from "./options.ts";

/** Request parameters that are not part of the configuration. */
const CONTROL = new Set([
  "background_delay",
  "delete",
  "digest",
  "force",
  "node",
  "pool",
  "revert",
  "skiplock",
  "start",
  "storage",
  "unique",
  "vmid",
]);
const CARD = /^net([0-9]|[12][0-9]|3[01])$/;
const CARD_ADDRESS = /^ipconfig([0-9]|[12][0-9]|3[01])$/;

/**
 * Computes the configuration after a create or config request, without side effects.
 * @throws ApiError 400 with every invalid parameter; Error if the host cannot fulfill a valid request
 */
export function changeConfiguration(
  before: Configuration,
  input: Input,
  target: ChangeTarget,
): Configuration {
  const errors: Record<string, string> = {};
  const unknown = removedKeys(input).find((key) => !isKnown(key));
  if (unknown !== undefined) throw parameterError({ delete: `unknown option '${unknown}'` });
  const kept = Object.entries(before.options).filter(([key]) => !removedKeys(input).includes(key));
  let after: Configuration = { ...before, options: Object.fromEntries(kept) };
  for (const [key, value] of input) {
    if (CONTROL.has(key)) continue;
    try {
      after = changeKey(after, key, value, target);
    } catch (error) {
      if (!(error instanceof RangeError)) throw error;
      errors[key] = error.message;
    }
  }
  if (Object.keys(errors).length > 0) throw parameterError(errors);
  return trackUnusedDisks(before, after, target);
}

function changeKey(before: Configuration, key: string, value: string, target: ChangeTarget): Configuration {
  if (isDiskSlot(key)) return changeDisk(before, { slot: key, text: value }, target);
  return { ...before, options: { ...before.options, [key]: readValue(before, key, value) } };
}

function isKnown(key: string): boolean {
  return (
    isDiskSlot(key) || isUnusedSlot(key) || isPlainOption(key) || CARD.test(key) || CARD_ADDRESS.test(key)
  );
}

function readValue(before: Configuration, key: string, value: string): string {
  if (CARD.test(key)) {
    const kept = before.options[key];
    return formatCard(
      parseCard(value, () => (kept === undefined ? freeMac() : parseCard(kept, freeMac).mac)),
    );
  }
  if (CARD_ADDRESS.test(key)) {
    parseCardAddress(value);
    return value;
  }
  if (isPlainOption(key)) return readOption(key, value);
  throw new RangeError(
    "property is not defined in schema and the schema does not allow additional properties",
  );
}

function removedKeys(input: Input): readonly string[] {
  return (input.get("delete") ?? "").split(/[,;\s]+/).filter((name) => name !== "");
}

/** A card without an address gets one with the Proxmox prefix, as on a real host. */
function freeMac(): string {
  return `BC:24:11${randomBytes(3).toString("hex").toUpperCase().replaceAll(/../g, ":$&")}`;
}

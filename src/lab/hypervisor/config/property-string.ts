/**
 * The Proxmox comma-separated form of several properties in one value: `virtio=BC:24:…,bridge=vmbr0`. The first part
 * may lack a key; it then goes by the name that the caller gives.
 */
export type Properties = ReadonlyMap<string, string>;

/** @throws RangeError if a part has no key, or a key comes twice. */
export function parseProperties(text: string, defaultKey?: string): Properties {
  const properties = new Map<string, string>();
  for (const [index, part] of text.split(",").entries()) {
    // The provider ends a CD drive's value with a comma.
    if (part === "") continue;
    const at = part.indexOf("=");
    const key = at < 0 && index === 0 ? defaultKey : part.slice(0, at);
    if (key === undefined || key === "" || (at < 0 && index > 0)) {
      throw new RangeError(`'${part}' is not of the form key=value`);
    }
    if (properties.has(key)) throw new RangeError(`'${key}' is given twice`);
    properties.set(key, part.slice(at + 1));
  }
  return properties;
}

export function formatProperties(properties: Properties, defaultKey?: string): string {
  const first = defaultKey === undefined ? undefined : properties.get(defaultKey);
  const rest = [...properties].filter(([key]) => key !== defaultKey).map(([key, value]) => `${key}=${value}`);
  return [...(first === undefined ? [] : [first]), ...rest].join(",");
}

/** Proxmox parses disks and cards and writes them again, with these properties as 0 or 1. @throws RangeError */
export function normalizeBooleans(properties: Properties, keys: readonly string[]): Map<string, string> {
  return new Map(
    [...properties].map(([key, value]) => {
      if (!keys.includes(key)) return [key, value];
      if (/^(1|on|yes|true)$/i.test(value)) return [key, "1"];
      if (/^(0|off|no|false)$/i.test(value)) return [key, "0"];
      throw new RangeError(`${key}: type check ('boolean') failed - got '${value}'`);
    }),
  );
}

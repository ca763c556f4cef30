const ENTITIES: Readonly<Record<string, string>> = {
  amp: "&",
  lt: "<",
  gt: ">",
  quot: '"',
  apos: "'",
  nbsp: " ",
};

/** Decodes the entities that site generators use in titles and attributes. */
function decodeEntities(text: string): string {
  return text.replaceAll(/&(?:#(\d+)|#x([\da-f]+)|(\w+));/gi, (whole, decimal, hex, name) => {
    const code = decimal === undefined ? Number.parseInt(hex ?? "", 16) : Number(decimal);
    if (Number.isNaN(code)) return ENTITIES[name] ?? whole;
    return code <= 0x10_ff_ff ? String.fromCodePoint(code) : whole;
  });
}

/** The title of an HTML page, as text. */
export function readTitle(html: string): string | undefined {
  const [, title] = /<title[^>]*>([^<]*)/i.exec(html) ?? [];
  return title === undefined ? undefined : decodeEntities(title.trim());
}

/**
 * The path of a page's social preview image or icon. Undefined if it has none on its own host.
 */
export function findPicture(html: string, host: string): string | undefined {
  const tags = [...html.matchAll(/<(?:meta|link)\s[^>]*>/gi)].map(([tag]) => readAttributes(tag));
  const shared = tags.find(({ property, name }) => (property ?? name)?.toLowerCase() === "og:image")?.[
    "content"
  ];
  const icon = tags.find(({ rel }) => /(^|\s)(apple-touch-)?icon(\s|$)/i.test(rel ?? ""))?.["href"];
  const base = `https://${host}/`;
  for (const address of [shared, icon]) {
    if (address === undefined || !URL.canParse(address, base)) continue;
    const { protocol, host: at, pathname, search } = new URL(address, base);
    if (/^https?:$/.test(protocol) && at === host) return `${pathname}${search}`;
  }
  return undefined;
}

function readAttributes(tag: string): Readonly<Record<string, string | undefined>> {
  return Object.fromEntries(
    [...tag.matchAll(/([\w:-]+)\s*=\s*(?:"([^"]*)"|'([^']*)'|([^\s"'>]+))/g)].map(
      ([, name = "", double, single, bare = ""]) => [
        name.toLowerCase(),
        decodeEntities(double ?? single ?? bare).trim(),
      ],
    ),
  );
}

/** The magic bytes of each format, in hexadecimal. SVG is excluded because it can contain scripts. */
const PICTURES: readonly (readonly [type: string, begins: RegExp])[] = [
  ["image/png", /^89504e470d0a1a0a/],
  ["image/jpeg", /^ffd8ff/],
  ["image/gif", /^47494638(37|39)61/],
  ["image/webp", /^52494646.{8}57454250/],
  ["image/x-icon", /^00000100/],
];

/** Detects the media type from the content. Undefined for unsupported formats. */
export function pictureType(content: Uint8Array): string | undefined {
  const head = Buffer.from(content.subarray(0, 12)).toString("hex");
  return PICTURES.find(([, begins]) => begins.test(head))?.[0];
}

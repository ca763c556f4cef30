import { isIP } from "node:net";
import { tryCall } from "../../../support/try-call.ts";

/** A format that the API server requires of a scalar; most are from k8s.io/apimachinery/pkg/util/validation. */
export interface Format {
  readonly fits: (value: unknown) => boolean;
  /** Completes "must be". */
  readonly expected: string;
}

export function pattern(expression: Pick<RegExp, "test">, expected: string): Format {
  return { fits: (value) => expression.test(String(value)), expected };
}

export function between(minimum: number, maximum: number): Format {
  return {
    fits: (value) => typeof value === "number" && value >= minimum && value <= maximum,
    expected: `between ${minimum} and ${maximum}`,
  };
}

export function oneOf(...values: readonly (string | number | boolean)[]): Format {
  return { fits: (value) => values.some((one) => one === value), expected: values.join(" or ") };
}

export function maxLength(length: number): Format {
  return { fits: (value) => String(value).length <= length, expected: `at most ${length} characters long` };
}

/** For fields in which 0 selects the default. */
export function orZero({ fits, expected }: Format): Format {
  return { fits: (value) => value === 0 || fits(value), expected };
}

const LABEL = "[a-z0-9](?:[-a-z0-9]*[a-z0-9])?";
const DOMAIN = `${LABEL}(?:\\.${LABEL})*`;
const NAME = "[A-Za-z0-9](?:[-\\w.]{0,61}[A-Za-z0-9])?";
const ENDS = "starting and ending with a letter or digit";

export const DNS_LABEL = pattern(
  new RegExp(`^(?!.{64})${LABEL}$`),
  `at most 63 lowercase letters, digits or '-', ${ENDS}`,
);
export const DNS_NAME = pattern(
  new RegExp(`^(?!.{254})${DOMAIN}$`),
  `at most 253 lowercase letters, digits, '-' or '.', ${ENDS}`,
);
const BARE_HOST = "a lowercase DNS name without a scheme, port or path";
export const HOST = pattern(new RegExp(`^(?!.{254})(?:\\*\\.)?${DOMAIN}$`), BARE_HOST);
export const EXTERNAL_NAME = pattern(new RegExp(`^${DOMAIN}\\.?$`), BARE_HOST);
export const LABEL_VALUE = pattern(
  new RegExp(`^${NAME}$`),
  `at most 63 letters, digits, '-', '_' or '.', ${ENDS}`,
);
export const LABEL_KEY = pattern(
  new RegExp(`^(?:${DOMAIN}/)?${NAME}$`),
  `NAME or DOMAIN/NAME, where NAME is ${LABEL_VALUE.expected}`,
);
export const ANNOTATION_KEY = pattern(
  { test: (text) => LABEL_KEY.fits(text.toLowerCase()) },
  LABEL_KEY.expected,
);
export const DATA_KEY = pattern(
  /^(?!\.\.|\.$)[-.\w]{1,253}$/,
  "a file name of letters, digits, '-', '_' or '.'",
);
export const RELATIVE_PATH = pattern(/^(?!\/|(?:.*\/)?\.\.(?:\/|$))/, "a relative path without '..'");
export const ABSOLUTE_PATH = pattern(/^\//, "an absolute path");
export const NON_NEGATIVE = pattern(/^(?!-)/, "0 or greater");
export const FILE_MODE = { ...between(0, 0o777), expected: "between 0 and 0777 (octal, with the leading 0)" };
export const PORT = between(1, 65_535);
export const PORT_NAME = pattern(
  new RegExp(`^(?!.{16}|.*--)(?=.*[a-z])${LABEL}$`),
  "at most 15 characters: lowercase letters (at least one), digits and single inner hyphens",
);
export const PORT_OR_NAME: Format = {
  fits: (value) => PORT.fits(value) || PORT_NAME.fits(value),
  expected: `an unquoted number ${PORT.expected}, or a name of ${PORT_NAME.expected}`,
};
export const COUNT_OR_PERCENT: Format = {
  fits: (value) => (typeof value === "number" ? value >= 0 : /^\d+%$/.test(String(value))),
  expected: "an unquoted number or a percentage such as 25%",
};
export const IP = pattern({ test: (text) => isIP(text) !== 0 }, "an IP address");
export const CIDR = pattern({ test: isCidr }, "a CIDR such as 10.0.0.0/24");
export const TIME_ZONE = pattern({ test: isTimeZone }, "a time zone such as Europe/Rome");
export const CRON = pattern(
  { test: isCron },
  "five valid cron fields (weekdays are 0-6) or a macro such as @daily, without a time zone",
);

function isCidr(text: string): boolean {
  const [, address = "", bits] = /^(.+)\/(\d+)$/.exec(text.trim()) ?? [];
  return isIP(address) !== 0 && Number(bits) <= (isIP(address) === 4 ? 32 : 128);
}

function isTimeZone(timeZone: string): boolean {
  return (
    tryCall(() => new Intl.DateTimeFormat("en", { timeZone }).resolvedOptions().timeZone !== "") ?? false
  );
}

const CRON_RANGES = [between(0, 59), between(0, 23), between(1, 31), between(1, 12), between(0, 6)];

/** As github.com/robfig/cron parses it, except that any three letters pass as a month or weekday. */
function isCron(text: string): boolean {
  if (text.startsWith("@"))
    return /^@(?:yearly|annually|monthly|weekly|daily|midnight|hourly|every \S+)$/.test(text);
  const fields = text.trim().split(/\s+/);
  return fields.length === 5 && fields.every(isCronField);
}

function isCronField(field: string, index: number): boolean {
  return field.split(",").every((item) => {
    const bounds = item.replace(/\/0*[1-9]\d*$/, "").split("-");
    if (Number(bounds[0]) > Number(bounds[1])) return false;
    return bounds.every(
      (one) =>
        /^[*?]?$/.test(one) ||
        (index > 2 && /^[a-z]{3}$/i.test(one)) ||
        CRON_RANGES[index]?.fits(Number(one)),
    );
  });
}

const QUANTITY = /^([+-]?(?:\d+\.?\d*|\.\d+))(?:([KMGTPE])i|([numkMGTPE])|[eE]([+-]?\d+))?$/;

/** NaN if the value is not a quantity. */
export function parseQuantity(value: unknown): number {
  if (typeof value !== "string") return typeof value === "number" ? value : Number.NaN;
  const [, digits, binary, decimal = " ", exponent] = QUANTITY.exec(value.trim()) ?? [];
  if (binary !== undefined) return Number(digits) * 1024 ** " KMGTPE".indexOf(binary);
  return Number(`${digits}e${exponent ?? 3 * ("num kMGTPE".indexOf(decimal) - 3)}`);
}

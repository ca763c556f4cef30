import { expect, it } from "vitest";
import { privateRoot } from "../../../test/fixtures/private-root.ts";
import { parseSpec } from "../../spec/parse.ts";
import { siteTrust } from "./site-trust.ts";

const castleWith = (tls: string) => {
  const spec = parseSpec(
    `castle: c\nhypervisor: lab\ngitops: {}\ningress: { tls: { email: me@example.org, ${tls} } }\n`,
    "castle.yaml",
  );
  if ("problems" in spec) throw new Error(spec.problems.map(({ message }) => message).join("; "));
  return spec.castle;
};

it("a site is verified with the system's roots if a public CA issues its certificate", () => {
  expect(siteTrust(castleWith("acme: letsencrypt"), undefined)).toEqual({ ca: undefined, verified: true });
});

it("a site is not verified with the staging CA, unless another CA replaces it", () => {
  const staging = castleWith("acme: letsencrypt-staging");
  expect(siteTrust(staging, undefined)).toEqual({ ca: undefined, verified: false });
  expect(siteTrust(staging, "roots")).toEqual({ ca: "roots", verified: true });
});

it("a site is verified with the private CA's root that the spec names", () => {
  const found = siteTrust(
    castleWith(`acme: "https://ca.lan/directory", ca: ${JSON.stringify(privateRoot)}`),
    undefined,
  );
  expect(found).toEqual({ ca: privateRoot, verified: true });
});

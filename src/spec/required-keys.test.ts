import { expect, it } from "vitest";
import { parseSpec } from "./parse.ts";
import { parsePublication } from "./publication.ts";

const CLUSTER = "castle: home\nhypervisor: lab\ngitops: {}\n";
const SITE = "name: blog, host: blog.example.org, source: ../blog";

it.for([
  [
    parseSpec,
    `${CLUSTER}ingress: { tls: { issuers: { own: { email: a@example.org } } } }`,
    /acme is missing.*letsencrypt/,
  ],
  [
    parsePublication,
    `gitops: {}\nsites: [{ ${SITE}, image: ghcr.io/me/blog }]`,
    /repository is missing.*Git/,
  ],
  [
    parsePublication,
    `gitops: { repository: "https://example.org/a.git" }\nsites: [{ ${SITE} }]`,
    /image is missing.* such as /,
  ],
] as const)("a missing key is explained in castle's words: %#", ([parse, text, message]) => {
  expect(parse(text, "castle.yaml")).toMatchObject({
    problems: [{ message: expect.stringMatching(message) }],
  });
});

import { z } from "zod";
import { section, text } from "./schema-parts.ts";

const checkExpected = "a section with the key url or command";
const urlExpected = "an address such as https://blog.example.org/";

const check = z.union(
  [
    section({
      url: text(/^https?:\/\/[^\s/@]+(?:\/\S*)?$/, urlExpected).describe(
        "A URL that must return a page. Set either `url` or `command`.",
      ),
    }),
    section({
      command: text(/\S/, "a shell command").describe("A shell command that must exit with code 0."),
    }),
  ],
  { error: checkExpected },
);

export const upgradeSection = section({
  checks: z
    .array(check, { error: "a list of checks" })
    .describe(
      "Additional checks that castle runs between nodes when it upgrades, restarts, or replaces them: URLs that must return a page, and commands that must exit with code 0.",
    ),
}).partial();

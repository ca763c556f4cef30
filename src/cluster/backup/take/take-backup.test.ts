import { expect, it } from "vitest";
import { openCheckout } from "../../../../test/fixtures/checked-out-cluster.ts";
import { openTarget } from "./take-backup.ts";

// No request is sent.
const S3_KEY = {
  AWS_ENDPOINT_URL_S3: "https://s3.invalid",
  AWS_ACCESS_KEY_ID: "id",
  AWS_SECRET_ACCESS_KEY: "key",
};
const OF_SPEC = { count: 7, days: 30 };

it.each([
  ["../nas", {}, OF_SPEC],
  ["../nas", { keep: 2 }, { count: 2, days: 30 }],
  ["../nas", { to: "../checkout/../nas/" }, OF_SPEC],
  ["../nas", { to: "../archive" }, {}],
  ["../nas", { to: "../archive", keepDays: 3 }, { days: 3 }],
  ["s3://backups/fort/", { to: "s3://backups/fort" }, OF_SPEC],
  ["s3://backups/fort", { to: "s3://backups/fort/" }, OF_SPEC],
  ["s3://backups/fort", { to: "s3://backups/fort/archive" }, {}],
])("with backup.to %s and the flags %j, the retention is %j", async (to, options, expected) => {
  const { context } = await openCheckout(`backup: { to: "${to}", keep: 7, keepDays: 30 }`, S3_KEY);
  expect(openTarget(context, options).retention).toEqual(expected);
});

it("a mistaken backup.to gets no new backup, but --to still works", async () => {
  const { context } = await openCheckout();
  const mistaken = {
    ...context,
    castle: {
      ...context.castle,
      backup: { to: "nas:/backups", volumes: { include: ["*/*"] }, maxAgeHours: 24 },
    },
  };
  expect(() => openTarget(mistaken, {})).toThrow("is a network address");
  expect(openTarget(mistaken, { to: "../nas" }).isUsual).toBe(false);
});

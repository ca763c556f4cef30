import { expect, it } from "vitest";
import { isMovingTag } from "./moving-tag.ts";

it.each([
  "latest",
  "main",
  "stable-alpine",
  "latest-pg16",
  "blog",
  "v1",
  "x",
  "16-alpine",
  "1-bookworm",
  "16-alpine3.20",
  "8-jdk21",
  "php8.2-fpm",
  "pg16",
  "debian-12",
])("%s is a moving tag", (tag) => {
  expect(isMovingTag(tag)).toBe(true);
});

it.each([
  "1.27.3",
  "v1.2.3",
  "1.27.3-alpine3.20",
  "0.26",
  "v0.15",
  "18.1-alpine",
  "42",
  "build-42",
  "42-8c945ac",
  "blog-8c945ac",
  "blog-defaced",
  "20260131",
  "nightly-2026-01-31",
])("%s is a fixed tag", (tag) => {
  expect(isMovingTag(tag)).toBe(false);
});

it.each<[string, string, boolean]>([
  ["postgres", "18", true],
  ["postgres", "18.1", false],
  ["nginx", "1.27", true],
  ["docker.io/library/redis", "7.4-alpine", true],
  ["registry.lan/nginx", "1.27", false],
  ["registry.lan/blog", "42", false],
])("the repository decides whether the short version in %s:%s is a moving tag", (repository, tag, moves) => {
  expect(isMovingTag(tag, repository)).toBe(moves);
});

import type { Rotation } from "./rotation.ts";

export const authorityRotations: Readonly<Record<string, Rotation>> = {};

import type { Rotation } from "./rotation.ts";

export const keyRotations: Readonly<Record<string, Rotation>> = {};

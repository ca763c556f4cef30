import type { ImageRecipe } from "../clients/registry/recipe.ts";
import type { PartRecipe, PartSet } from "./part.ts";
import { talosComponents, type TalosRelease } from "../support/versions.ts";

/** The part for one image in the lab's registry. */
export function imagePart(recipe: ImageRecipe, set: PartSet): PartRecipe {
  const needs = Object.values(recipe.programs);
  if (recipe.base) needs.unshift("image-base");
  if (recipe.tree?.files !== undefined) needs.push(recipe.tree.files);
  if (recipe.certificates === true) needs.push("ca-certificates");
  return {
    name: recipe.name,
    version: recipe.tags[0] ?? "",
    purpose: `The image ${recipe.repository}`,
    set,
    needs,
    wanted: true,
    source: { kind: "image", recipe },
  };
}

/** The part for an image that the nodes of this Talos request. */
export function nodeImagePart(recipe: ImageRecipe, talos: TalosRelease): PartRecipe {
  const part = imagePart(recipe, "machines");
  return recipe.name === "image-pause" ? { ...part, alias: talosComponents[talos].sandbox } : part;
}

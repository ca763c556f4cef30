import type { ImageRecipe } from "../image/recipe.ts";
import type { PartRecipe, PartSet } from "./part.ts";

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

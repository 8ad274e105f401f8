/**
 * Removes as many items as possible while `isEnough` holds for the rest, keeping their order: `ddmin` of Zeller and
 * Hildebrandt, "Simplifying and isolating failure-inducing input" (2002). No single item can be removed from the
 * result. It takes up to about one test per item, and far fewer if few items matter.
 */
export function minimize<Item>(
  items: readonly Item[],
  isEnough: (fewer: readonly Item[]) => boolean,
): readonly Item[] {
  if (items.length === 0 || isEnough([])) return []
  let left = items
  for (let parts = 2; left.length > 1; ) {
    const size = Math.ceil(left.length / parts)
    const less = withoutOnePart(left, size, isEnough)
    if (less) {
      left = less
      parts = Math.max(2, parts - 1)
    } else if (size === 1) break
    else parts = Math.min(left.length, parts * 2)
  }
  return left
}

function withoutOnePart<Item>(
  items: readonly Item[],
  size: number,
  isEnough: (fewer: readonly Item[]) => boolean,
): readonly Item[] | undefined {
  // Start at the end: items after the failure are never its cause.
  for (let end = items.length; end > 0; end -= size) {
    const rest = [...items.slice(0, Math.max(0, end - size)), ...items.slice(end)]
    if (isEnough(rest)) return rest
  }
  return undefined
}

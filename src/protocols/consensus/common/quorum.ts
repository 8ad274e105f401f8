/**
 * The largest value that a majority of every group has reached. All quorum decisions use it: commits, elections, read
 * confirmation and check quorum. Two groups are a joint configuration (Raft thesis §4.3). Returns `-Infinity` if there
 * are no voters.
 */
export function reachedByQuorum<Item>(
  groups: readonly (readonly Item[])[],
  measure: (item: Item) => number,
): number {
  let reached = Number.POSITIVE_INFINITY
  for (const group of groups) reached = Math.min(reached, reachedByMajority(group, measure))
  return reached
}

/** Quadratic, without sorting or allocating: a group has a handful of members, and this runs for every answer. */
function reachedByMajority<Item>(group: readonly Item[], measure: (item: Item) => number): number {
  const majority = Math.floor(group.length / 2) + 1
  let reached = Number.NEGATIVE_INFINITY
  for (const item of group) {
    const value = measure(item)
    if (value <= reached) continue
    let count = 0
    for (const other of group) if (measure(other) >= value) count++
    if (count >= majority) reached = value
  }
  return reached
}

import type { Renaming } from './explored-system.ts'

/** All permutations of `count` items, the identity first. */
export function renamingsOf(count: number): readonly Renaming[] {
  if (count === 0) return [[]]
  return renamingsOf(count - 1).flatMap((shorter) =>
    Array.from({ length: count }, (_, i) => {
      const index = count - 1 - i
      return [...shorter.map((other) => (other >= index ? other + 1 : other)), index]
    }),
  )
}

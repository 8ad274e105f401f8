import type { PickContext } from '../../src/governance/index.ts'
import { Health, Load, type Member } from '../../src/governance/internal.ts'

export type NewMember = Partial<Omit<Member, 'id' | 'health' | 'load'>>

/** A healthy, warm instance of which nothing is known. */
export function member(id: string, weight = 100, rest: NewMember = {}): Member {
  return {
    id,
    weight,
    health: new Health(),
    load: new Load(),
    startedMs: Number.NEGATIVE_INFINITY,
    zone: '',
    version: '1.0.0',
    tags: {},
    ...rest,
  }
}

export function members(count: number, rest: NewMember = {}): readonly Member[] {
  return Array.from({ length: count }, (_, i) => member(`m${i}`, rest.weight ?? 100, rest))
}

export function draw(
  choices: readonly Member[],
  random: () => number,
  rest: Partial<PickContext> = {},
): PickContext {
  const weightMax = Math.max(...choices.map(({ weight }) => weight))
  return { nowMs: 0, random, warmUpMs: 0, weightMax, hashKey: undefined, ...rest }
}

/** How often each of `items` came. */
export function tally(items: Iterable<string>): Map<string, number> {
  const counts = new Map<string, number>()
  for (const item of items) counts.set(item, (counts.get(item) ?? 0) + 1)
  return counts
}

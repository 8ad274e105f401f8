import { expect, it } from 'vitest'
import { seededRandom } from '../../../sim/simulator/index.ts'
import { LinkedList, type ListNode } from '../../../src/platform/base/index.ts'

it('keeps the same values in the same order as a Set, also when a node is removed twice', () => {
  const random = seededRandom('linked list')
  const [list, model, nodes] = [new LinkedList<number>(), new Set<number>(), [] as ListNode<number>[]]
  for (let step = 0; step < 1_000; step++) {
    const choice = random.uint32() % 8
    const [oldest] = model
    if (choice < 3 || nodes.length === 0) {
      nodes.push(list.add(step))
      model.add(step)
    } else if (choice === 3) {
      expect(list.shift()).toBe(oldest)
      model.delete(oldest!)
    } else {
      const node = nodes.at(-1 - (random.uint32() % Math.min(8, nodes.length)))!
      expect(list.remove(node)).toBe(model.delete(node.value))
    }
    expect([list.first, ...list.values()]).toEqual([[...model][0], ...model])
  }
})

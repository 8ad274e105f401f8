import { LinkedList, type ListNode } from '../../platform/base/index.ts'
import type { QueueEntry } from '../core/index.ts'

/**
 * A value for each entry of this process, found by the identity of the entry. A `Map` that gains and loses a value for each lock
 * would promote those values to the old generation, as `LinkedList` explains.
 */
export class EntryMap<Value> {
  readonly #values = new LinkedList<Value>()
  readonly #nodes = new WeakMap<QueueEntry, ListNode<Value>>()

  get(entry: QueueEntry): Value | undefined {
    return this.#nodes.get(entry)?.value
  }

  set(entry: QueueEntry, value: Value): void {
    this.delete(entry)
    this.#nodes.set(entry, this.#values.add(value))
  }

  /** Removes and returns the value of the entry. */
  delete(entry: QueueEntry): Value | undefined {
    const node = this.#nodes.get(entry)
    if (node === undefined) return undefined
    this.#nodes.delete(entry)
    this.#values.remove(node)
    return node.value
  }

  /** A copy of the values, oldest first. */
  values(): Value[] {
    return this.#values.values()
  }
}

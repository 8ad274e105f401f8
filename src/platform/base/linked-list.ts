/** The position of a value in a `LinkedList`. */
export interface ListNode<Value> {
  readonly value: Value
}

interface Node<Value> extends ListNode<Value> {
  previous: Node<Value> | undefined
  next: Node<Value> | undefined
}

/**
 * Values in the order of insertion, with removal in constant time. Use it instead of a long-lived `Set` that gains and loses
 * a value for each operation. V8 keeps replacing the table of such a set, and a replaced table in the old generation keeps its
 * successors and their values alive, so that short-lived objects are promoted.
 */
export class LinkedList<Value> {
  #first: Node<Value> | undefined
  #last: Node<Value> | undefined

  /** The oldest value. */
  get first(): Value | undefined {
    return this.#first?.value
  }

  add(value: Value): ListNode<Value> {
    const node: Node<Value> = { value, previous: this.#last, next: undefined }
    if (this.#last) this.#last.next = node
    else this.#first = node
    this.#last = node
    return node
  }

  /** Removes a node of this list. Returns false if it was removed before. */
  remove(position: ListNode<Value>): boolean {
    const node = position as Node<Value>
    const { previous, next } = node
    if (previous === undefined && node !== this.#first) return false
    if (previous) previous.next = next
    else this.#first = next
    if (next) next.previous = previous
    else this.#last = previous
    node.previous = undefined
    node.next = undefined
    return true
  }

  /** Removes and returns the oldest value. */
  shift(): Value | undefined {
    const node = this.#first
    if (node) this.remove(node)
    return node?.value
  }

  /** A copy of the values, oldest first. */
  values(): Value[] {
    const values: Value[] = []
    for (let node = this.#first; node; node = node.next) values.push(node.value)
    return values
  }
}

import type { Binding } from '../topology/binding.ts'
import type { ExchangeType, Matcher } from './exchange-type.ts'
import { KeyPositions, wordsOf } from './key-positions.ts'

/** Matches the bindings whose pattern fits the routing key: `*` is one word, `#` is zero or more words. */
export const topic: ExchangeType = {
  name: 'topic',
  readsHeaders: false,
  matcher: () => new TopicMatcher(),
}

/** A node in the trie of binding patterns. */
interface Word {
  readonly next: Map<string, Word>
  readonly bindings: Set<Binding>
}

class TopicMatcher implements Matcher {
  readonly #root: Word = word()

  add(binding: Binding): void {
    let at = this.#root
    for (const text of wordsOf(binding.routingKey)) {
      let next = at.next.get(text)
      if (next === undefined) {
        next = word()
        at.next.set(text, next)
      }
      at = next
    }
    at.bindings.add(binding)
  }

  remove(binding: Binding): void {
    removeBelow(this.#root, wordsOf(binding.routingKey), 0, binding)
  }

  match(routingKeys: readonly string[], _headers: unknown, found: (binding: Binding) => void): void {
    if (lastKeys.keys !== routingKeys) lastKeys = new KeyPositions(routingKeys)
    visit(this.#root, lastKeys, lastKeys.starts, found)
  }
}

/** Cache, so that the keys of a message are split only once however many exchanges it passes. */
let lastKeys = new KeyPositions([])

/** Visits each trie node at most once, regardless of the number of keys and wildcard matches. */
function visit(at: Word, keys: KeyPositions, positions: bigint, found: (binding: Binding) => void): void {
  if ((positions & keys.ends) !== 0n) for (const binding of at.bindings) found(binding)
  const texts = at.next.size <= keys.before.size ? at.next.keys() : new Set(['#', '*', ...keys.before.keys()])
  for (const text of texts) {
    const next = at.next.get(text)
    if (next === undefined) continue
    const after = keys.after(positions, text)
    if (after !== 0n) visit(next, keys, after, found)
  }
}

function word(): Word {
  return { next: new Map(), bindings: new Set() }
}

/** Removes a binding. Returns true if the node is now empty and can be pruned. */
function removeBelow(at: Word, words: readonly string[], index: number, binding: Binding): boolean {
  const text = words[index]
  if (text === undefined) at.bindings.delete(binding)
  else {
    const next = at.next.get(text)
    if (next && removeBelow(next, words, index + 1, binding)) at.next.delete(text)
  }
  return at.bindings.size === 0 && at.next.size === 0
}

import { type FieldTable, type FieldValue, isSameValue, mqError } from '../../../../protocols/amqp/index.ts'
import type { Binding } from '../topology/binding.ts'
import type { ExchangeType, Matcher } from './exchange-type.ts'

const MODE = 'x-match'
const MODES: readonly FieldValue[] = ['all', 'any', 'all-with-x', 'any-with-x']

/** Matches the bindings whose arguments equal the message's headers: all of them or any, depending on `x-match`. */
export const headers: ExchangeType = {
  name: 'headers',
  readsHeaders: true,
  checkBinding(args) {
    const mode = args.get(MODE)
    if (mode !== undefined && !MODES.includes(mode))
      throw mqError('MQ_PRECONDITION_FAILED', `x-match is ${String(mode)}; allowed: ${MODES.join(', ')}`)
  },
  matcher: () => new HeadersMatcher(),
}

interface Condition {
  readonly needsAll: boolean
  readonly wanted: readonly (readonly [string, FieldValue])[]
}

class HeadersMatcher implements Matcher {
  readonly #conditions = new Map<Binding, Condition>()

  add(binding: Binding): void {
    this.#conditions.set(binding, conditionOf(binding.args))
  }

  remove(binding: Binding): void {
    this.#conditions.delete(binding)
  }

  match(_routingKeys: unknown, table: FieldTable, found: (binding: Binding) => void): void {
    for (const [binding, condition] of this.#conditions) if (isMet(condition, table)) found(binding)
  }
}

/** Arguments that start with `x-` are ignored, except in the `-with-x` modes. */
function conditionOf(args: FieldTable): Condition {
  const mode = String(args.get(MODE) ?? 'all')
  const counts = (name: string): boolean =>
    name !== MODE && (mode.endsWith('-with-x') || !name.startsWith('x-'))
  return { needsAll: mode.startsWith('all'), wanted: [...args].filter(([name]) => counts(name)) }
}

function isMet({ needsAll, wanted }: Condition, table: FieldTable): boolean {
  const has = ([name, value]: readonly [string, FieldValue]): boolean => {
    const present = table.get(name)
    // A void value requires only that the header is present.
    return present !== undefined && (value === null || isSameValue(present, value))
  }
  return needsAll ? wanted.every(has) : wanted.some(has)
}

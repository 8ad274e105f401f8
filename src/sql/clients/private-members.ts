// Where an ORM has no public way to keep statements inside a transaction, its adapter reads or replaces a private member.
// docs/internals/private-members.md lists them.
import { optionError } from '../../platform/base/index.ts'
import type { Method } from './orm.ts'

/** Receives the arguments of a call. `original` calls the replaced method on the same object, the `receiver`. */
type Replacement = (
  values: readonly unknown[],
  original: (...values: readonly unknown[]) => unknown,
  receiver: unknown,
) => unknown

/** Replaces a method of an object that outlives the transaction, such as a pool. Returns a function that restores it. */
export function replaceMethod([target, name]: Method, replacement: Replacement): () => void {
  const own = Object.getOwnPropertyDescriptor(target, name)
  // Looked up on each call: instrumentation may patch the prototype later.
  const original = (): (() => unknown) =>
    own ? (own.value ?? own.get?.call(target)) : Reflect.get(Object.getPrototypeOf(target), name, target)
  function replaced(this: unknown, ...values: unknown[]): unknown {
    return replacement(values, (...given) => Reflect.apply(original(), this, given), this)
  }
  Reflect.defineProperty(target, name, { value: replaced, writable: true, configurable: true })

  return () => {
    // Other code has replaced the method since, and still calls this one.
    if (Object.getOwnPropertyDescriptor(target, name)?.value !== replaced) return
    if (own) Object.defineProperty(target, name, own)
    else Reflect.deleteProperty(target, name)
  }
}

/** Fails with `OPTION_INVALID` if the value of a member is undefined or false. Each adapter calls it when it is created. */
export function checkPrivateMembers(orm: string, members: Readonly<Record<string, unknown>>): void {
  const missing = Object.keys(members).filter(
    (name) => members[name] === undefined || members[name] === false,
  )
  if (missing.length === 0) return

  throw optionError(
    'OPTION_INVALID',
    `this version of ${orm} lacks ${missing.join(', ')}, without which statements could commit outside of their transaction: pin a version that fenbu's ORM guide lists as tested`,
  )
}

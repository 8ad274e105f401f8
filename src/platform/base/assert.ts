/** A violated invariant: a bug in fenbu, never a fault of the caller or the environment. */
export class AssertionError extends Error {
  constructor(message: string) {
    super(`assertion failed: ${message}`)
    this.name = 'AssertionError'
  }
}

export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new AssertionError(message)
}

/** Marks the end of an exhaustive `switch`. */
export function unreachable(value: never): never {
  throw new AssertionError(`unexpected value ${String(value)}`)
}

/** Asserts that a counter (index, term, offset) is a non-negative integer below 2^53. */
export function assertCounter(value: number, name: string): void {
  // Does not call `assert`, because building the message costs far more than the check.
  if (!Number.isSafeInteger(value) || value < 0)
    throw new AssertionError(`${name} is a safe non-negative integer, not ${value}`)
}

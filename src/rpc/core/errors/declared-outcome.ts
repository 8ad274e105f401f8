import { type FenbuError, invalidOption, isFenbuError, type Outcome } from '../../../platform/base/index.ts'

/** Shared by all copies of the package, because the error and the server may come from different ones. */
const declared = sharedByCopies<Outcome>(Symbol.for('fenbu.declaredOutcomes'))
const declarations = sharedByCopies<object>(Symbol.for('fenbu.outcomeDeclarations'))
const OUTCOMES: readonly Outcome[] = ['not-executed', 'executed', 'unknown']

/**
 * Declares the outcome that the caller sees when a handler throws this error, and returns the error: `throw
 * declareOutcome(new FenbuError('SHOP_SOLD_OUT', 'not-executed', 'none left'), 'not-executed')`. Without it the caller
 * sees `unknown`, because an error's own outcome describes one failed operation, not what the handler did before it.
 * A provider's interceptor that has rolled back the handler's work declares `not-executed` in the same way.
 */
export function declareOutcome<Failure extends FenbuError>(error: Failure, outcome: Outcome): Failure {
  if (!isFenbuError(error)) throw invalidOption('declareOutcome', 'error', error, 'a FenbuError')
  if (!OUTCOMES.includes(outcome))
    throw invalidOption('declareOutcome', 'outcome', outcome, OUTCOMES.join(', '))
  declared.set(error, outcome)
  declarations.set(error, {})
  return error
}

/** Declares the outcome that an error has from its definition. It describes only the function that throws the error. */
export function withDefinedOutcome<Failure extends FenbuError>(error: Failure): Failure {
  declared.set(error, error.outcome)
  return error
}

/** Identifies the latest call of `declareOutcome` for this error. Undefined if there was none. */
export function declarationOf(error: unknown): object | undefined {
  return isFenbuError(error) ? declarations.get(error) : undefined
}

/** Returns the outcome of the whole method: `unknown` unless the handler declared one. */
export function declaredOutcome(error: FenbuError): Outcome {
  return declared.get(error) ?? 'unknown'
}

function sharedByCopies<Value>(key: symbol): WeakMap<object, Value> {
  const globals = globalThis as Record<symbol, WeakMap<object, Value>>
  globals[key] ??= new WeakMap()
  return globals[key]
}

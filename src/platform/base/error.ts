import { recogniseAcrossCopies } from './across-copies.ts'

/**
 * The effect of a failed operation. `not-executed` is safe to retry, `executed` is not, and `unknown` only if the
 * operation is idempotent.
 */
export type Outcome = 'not-executed' | 'executed' | 'unknown'

/** One row of a module's error table, from which `docs/reference/errors.md` is generated. */
export interface ErrorSpec {
  /** Default outcome of errors with this code. */
  readonly outcome: Outcome
  /** Description of the failure. */
  readonly meaning: string
  /** Advice for the user. */
  readonly remedy: string
}

/**
 * The class of all errors that fenbu reports, other than failed assertions. `code` is stable (`AREA_REASON`); `message`
 * says what failed, with which value, and what to do.
 */
export class FenbuError<Code extends string = string> extends Error {
  static {
    recogniseAcrossCopies(FenbuError, 'FenbuError')
  }

  readonly code: Code
  readonly outcome: Outcome

  constructor(
    code: Code,
    outcome: Outcome,
    message: string,
    options: {
      /** The error that caused this one. */
      readonly cause?: unknown
    } = {},
  ) {
    super(message, options)
    this.name = 'FenbuError'
    this.code = code
    this.outcome = outcome
  }
}

/** Options of an error made by an area's factory. */
export interface ErrorDetails {
  readonly cause?: unknown
  /** Overrides the default outcome of the code. */
  readonly outcome?: Outcome
}

/** All errors of one module, by code. */
export type ErrorTable<Code extends string> = Readonly<Record<Code, ErrorSpec>>

/** Creates the error factory of a module from its table: `const rpcError = errorFactory(RPC_ERRORS)`. */
export function errorFactory<Code extends string>(
  table: ErrorTable<Code>,
): (code: Code, message: string, details?: ErrorDetails) => FenbuError<Code> {
  return (code, message, details = {}) =>
    new FenbuError(
      code,
      details.outcome ?? table[code].outcome,
      message,
      'cause' in details ? { cause: details.cause } : {},
    )
}

/**
 * True for a fenbu error (with that code, if one is given), also when it comes from another copy of the package. Never
 * throws, even if the value has getters that do.
 */
export function isFenbuError<Code extends string = string>(
  error: unknown,
  code?: Code,
): error is FenbuError<Code> {
  try {
    return (
      (error instanceof Error || error instanceof FenbuError) &&
      error.name === 'FenbuError' &&
      typeof (error as { code?: unknown }).code === 'string' &&
      (code === undefined || (error as { code?: unknown }).code === code)
    )
  } catch {
    return false
  }
}

/**
 * Formats any thrown value for the message of another error. Never throws. It leaves out the causes, because such
 * a message can reach a remote caller, and programs decide by it. Text for an operator needs `describeError`.
 */
export function shownError(error: unknown): string {
  try {
    // Node's error for a host whose addresses all failed has an empty message.
    if (error instanceof AggregateError && error.message === '')
      return error.errors.map(shownError).join(', ')
    if (isFenbuError(error)) return `${error.code}: ${error.message}`
    const text = String(error)
    // Some libraries reject with a plain object. Its other fields may hold credentials.
    const message = text === '[object Object]' && (error as { message?: unknown }).message
    return typeof message === 'string' ? message : text
  } catch {
    return 'a value that cannot be printed'
  }
}

/** Like `shownError`, without the name or the code in front of the message. */
export function errorMessage(error: unknown): string {
  const message = propertyOf(error, 'message')
  return typeof message === 'string' && message !== '' ? message : shownError(error)
}

/** Reads a property of any thrown value. Returns undefined if its getter throws. */
export function propertyOf(value: unknown, name: string): unknown {
  try {
    return Object(value)[name]
  } catch {
    return undefined
  }
}

/** Settles like `operation`, but resolves with undefined if it fails with one of these codes. */
export function unlessCode<Value>(
  operation: Promise<Value>,
  ...codes: readonly string[]
): Promise<Value | undefined> {
  return operation.catch((error: unknown) => {
    if (isFenbuError(error) && codes.includes(error.code)) return undefined
    throw error
  })
}

/**
 * Adds the remedy to the message of an error about something that this process may have opened or defined
 * twice. The usual cause is a development server that evaluates a module again after an edit.
 */
export function withReloadAdvice(message: string): string {
  return `${message}. If a development server reloads your module, run this setup once and keep its results on globalThis`
}

/** An error that was rebuilt from a workflow's journal. It has lost its definition, which therefore recognises it by its code. */
export class RestoredError extends FenbuError {
  /** The `httpStatus` that its definition had. */
  declare readonly httpStatus?: number

  static {
    recogniseAcrossCopies(RestoredError, 'RestoredError')
  }
}

import type { Span } from '@opentelemetry/api'

/** `SpanStatusCode.ERROR`. */
const ERROR = 2

interface ErrorInfo {
  readonly name: string
  readonly message: string
  readonly stack: string
}

/** Marks a span as failed and records the error. `endMs` is wall-clock time, by default now. */
export function failSpan(span: Span, error: unknown, endMs?: number): void {
  const info = infoOf(error)
  span.setStatus({ code: ERROR, ...(info !== undefined && { message: info.message }) })
  if (info !== undefined) span.recordException(info, endMs)
}

/** Safe for any thrown value, even one whose getters throw. */
function infoOf(error: unknown): ErrorInfo | undefined {
  try {
    if (!(error instanceof Error)) return undefined
    return { name: String(error.name), message: String(error.message), stack: String(error.stack) }
  } catch {
    return undefined
  }
}

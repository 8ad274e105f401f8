import { governanceError, RuleBook } from '../core/index.ts'

/** One stored version of the rules. */
export interface RuleRecord {
  readonly version: number
  /** Time at which it was set, in ms since 1970; for display. */
  readonly atMs: number
  readonly book: RuleBook
}

/** Encodes a record as the JSON object `{ version, atMs, document }`. */
export function encodeRecord(version: number, atMs: number, document: unknown): Uint8Array {
  return new TextEncoder().encode(JSON.stringify({ version, atMs, document }))
}

/** Throws `GOVERNANCE_RULES_INVALID` (a `RulesError` if it is the rules that are wrong). */
export function decodeRecord(where: string, data: Uint8Array): RuleRecord {
  const { version, atMs, document } = parsed(where, data)
  if (!Number.isSafeInteger(version) || !Number.isFinite(atMs))
    throw governanceError('GOVERNANCE_RULES_INVALID', `${where} holds no version of rules`)
  return {
    version: version as number,
    atMs: atMs as number,
    book: RuleBook.parse(JSON.stringify(document) ?? ''),
  }
}

function parsed(where: string, data: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(new TextDecoder('utf-8', { fatal: true }).decode(data))
    if (typeof value === 'object' && value !== null) return value as Record<string, unknown>
  } catch (cause) {
    throw governanceError('GOVERNANCE_RULES_INVALID', `${where} holds no rules: it is not JSON`, { cause })
  }
  throw governanceError('GOVERNANCE_RULES_INVALID', `${where} holds no rules`)
}
